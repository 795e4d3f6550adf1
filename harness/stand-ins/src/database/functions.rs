//! Translates calls of functions.

use sqlparser::ast::{self, Expr};

use super::tables::last_name;
use super::terms::{Aggregate, Function, LockRequest, Term};
use super::translator::Translator;
use super::values::{Result, Type, Value, fail, unsupported};

impl Translator<'_> {
    pub(super) fn call(&mut self, function: &ast::Function, hint: Option<Type>) -> Result<(Term, Type)> {
        let name = last_name(&function.name)?;
        if function.over.is_some() || function.filter.is_some() {
            return unsupported(format!("{name} with OVER or FILTER"));
        }
        let (mut arguments, mut is_distinct, mut counts_rows) = (Vec::new(), false, false);
        if let ast::FunctionArguments::List(list) = &function.args {
            is_distinct = list.duplicate_treatment == Some(ast::DuplicateTreatment::Distinct);
            for argument in &list.args {
                match argument {
                    ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(argument)) => arguments.push(argument),
                    ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Wildcard) => counts_rows = true,
                    other => return unsupported(format!("{name}({other})")),
                }
            }
        }
        match (&*name, &arguments[..]) {
            ("count", []) if counts_rows => Ok((Term::Aggregate(Aggregate::Count, None), Type::Bigint)),
            ("count" | "sum" | "min" | "max", [argument]) => self.aggregate(&name, argument, is_distinct),
            (name, [number]) if name.starts_with("pg_") => self.advisory_lock(name, number),
            (name, arguments) => self.function(name, arguments, hint),
        }
    }

    fn function(&mut self, name: &str, arguments: &[&Expr], hint: Option<Type>) -> Result<(Term, Type)> {
        let text = |text: &str| Ok((Term::Value(Value::Text(text.to_owned())), Type::Text));
        let call = |function, of| Ok((Term::Call(function, Vec::new()), of));
        match (name, arguments) {
            ("now" | "current_timestamp" | "transaction_timestamp", []) => call(Function::Now, Type::Timestamptz),
            ("gen_random_uuid" | "uuid_generate_v4", []) => call(Function::RandomUuid, Type::Uuid),
            ("current_database", []) => text("postgres"),
            ("current_schema", []) => text("public"),
            ("version", []) => text("PostgreSQL 17.0 (simulated)"),
            ("coalesce" | "greatest" | "least", [_, ..]) => {
                let function = match name {
                    "coalesce" => Function::Coalesce,
                    "greatest" => Function::Greatest,
                    _ => Function::Least,
                };
                let (terms, of) = self.unified(arguments, hint)?;
                Ok((Term::Call(function, terms), of))
            }
            ("length" | "char_length", [argument]) => {
                Ok((Term::Call(Function::Length, vec![self.term(argument, None)?.0]), Type::Integer))
            }
            ("lower" | "upper", [argument]) => {
                let function = if name == "lower" { Function::Lower } else { Function::Upper };
                Ok((Term::Call(function, vec![self.wanted(argument, Type::Text)?]), Type::Text))
            }
            ("abs", [argument]) => {
                let (term, of) = self.term(argument, hint)?;
                Ok((Term::Call(Function::Absolute, vec![term]), of))
            }
            _ => unsupported(format!("the function {name} with {} arguments", arguments.len())),
        }
    }

    fn aggregate(&mut self, name: &str, argument: &Expr, is_distinct: bool) -> Result<(Term, Type)> {
        let (term, of) = self.term(argument, None)?;
        let (aggregate, of) = match (name, of) {
            ("count", _) if is_distinct => (Aggregate::CountDistinct, Type::Bigint),
            ("count", _) => (Aggregate::Count, Type::Bigint),
            ("min", _) => (Aggregate::Least, of),
            ("max", _) => (Aggregate::Greatest, of),
            _ if is_distinct => return unsupported("sum(DISTINCT …)"),
            (_, Type::Smallint | Type::Integer) => (Aggregate::Sum, Type::Bigint),
            (_, Type::Bigint) => (Aggregate::Sum, Type::Numeric),
            (_, Type::Real | Type::Double) => (Aggregate::Sum, of),
            _ => return fail("42883", format!("function sum({of}) does not exist")),
        };
        Ok((Term::Aggregate(aggregate, Some(term.boxed())), of))
    }

    fn advisory_lock(&mut self, name: &str, number: &Expr) -> Result<(Term, Type)> {
        let (request, of) = match name {
            "pg_advisory_lock" => (LockRequest::Take { of_transaction: false }, Type::Void),
            "pg_advisory_xact_lock" => (LockRequest::Take { of_transaction: true }, Type::Void),
            "pg_try_advisory_lock" => (LockRequest::Try { of_transaction: false }, Type::Boolean),
            "pg_try_advisory_xact_lock" => (LockRequest::Try { of_transaction: true }, Type::Boolean),
            "pg_advisory_unlock" => (LockRequest::Release, Type::Boolean),
            _ => return unsupported(format!("the function {name}")),
        };
        let mut number = self.wanted(number, Type::Bigint)?;
        if !number.columns().is_empty() {
            return unsupported(format!("{name} for each row of a table"));
        }
        Ok((Term::AdvisoryLock(request, number.boxed()), of))
    }
}
