//! Translates SQL expressions: finds their columns, and infers the types of parameters and results.

use std::collections::{BTreeMap, BTreeSet};

use sqlparser::ast::{self, BinaryOperator as Sql, Expr};

use super::queries::select_of;
use super::schema::column_type;
use super::statements::Select;
use super::tables::{Column, Table, name_of};
use super::terms::{Comparison, Operator, SubqueryUse, Term};
use super::values::{Result, Type, Value, fail, unsupported};

/// A column that an expression may name.
struct Known {
    table: String,
    name: String,
    of: Type,
}

#[derive(Default)]
pub struct Translator<'a> {
    /// All tables that a statement may use.
    tables: Option<&'a BTreeMap<String, Table>>,
    /// The types of the parameters so far.
    pub parameters: Vec<Option<Type>>,
    /// The parameters that are lists.
    pub lists: BTreeSet<usize>,
    columns: Vec<Known>,
    /// The columns of the statement around a subquery. They exist, but a subquery cannot use them.
    around: Vec<Known>,
}

impl<'a> Translator<'a> {
    pub fn new(tables: &'a BTreeMap<String, Table>, parameters: Vec<Option<Type>>) -> Translator<'a> {
        Translator { tables: Some(tables), parameters, ..Translator::default() }
    }

    /// Translates a query that does not depend on the statement around it.
    pub fn apart<T>(&mut self, translate: impl FnOnce(&mut Translator<'a>) -> T) -> T {
        let columns = std::mem::take(&mut self.columns);
        let around = std::mem::replace(&mut self.around, columns);
        let translated = translate(self);
        self.columns = std::mem::replace(&mut self.around, around);
        translated
    }

    /// Makes the columns of a table available under a name, after those of earlier tables.
    pub fn add_table(&mut self, table: &Table, name: &str) {
        let known = |column: &Column| Known { table: name.to_owned(), name: column.name.clone(), of: column.of };
        self.columns.extend(table.columns.iter().map(known));
    }

    pub fn table(&self, name: &str) -> Result<&'a Table> {
        let known = self.tables.and_then(|tables| tables.get(name));
        known.map_or_else(|| fail("42P01", format!("relation \"{name}\" does not exist")), Ok)
    }

    /// The columns of a table, or of all, with their names and types.
    pub fn all_columns(&self, table: Option<&str>) -> Vec<(String, Type, Term)> {
        let is_wanted = |(_, known): &(usize, &Known)| table.is_none_or(|table| known.table == table);
        let columns = self.columns.iter().enumerate().filter(is_wanted);
        columns.map(|(at, known)| (known.name.clone(), known.of, Term::Column(at))).collect()
    }

    /// Translates an expression whose value must have a type.
    pub fn wanted(&mut self, expression: &Expr, of: Type) -> Result<Term> {
        let (term, found) = self.term(expression, Some(of))?;
        let converts = found == of
            || found.common(of).is_some()
            || found.is_text() && of.is_text()
            || matches!((found, of), (Type::Json, Type::Jsonb) | (Type::Jsonb, Type::Json));
        if converts {
            return Ok(term.cast(found, of));
        }
        fail("42804", format!("expected type {of}, but {expression} is of type {found}"))
    }

    /// Translates an expression and returns its type. A parameter or a string without a type gets the `hint`, or is a text.
    pub fn term(&mut self, expression: &Expr, hint: Option<Type>) -> Result<(Term, Type)> {
        let boolean = |term| Ok((term, Type::Boolean));
        match expression {
            Expr::Nested(inner) => self.term(inner, hint),
            Expr::Value(value) => self.value(&value.value, hint),
            Expr::Identifier(name) => self.column(None, &name_of(name)),
            Expr::CompoundIdentifier(names) => match &names[..] {
                [.., table, name] => self.column(Some(&name_of(table)), &name_of(name)),
                _ => unsupported(expression),
            },
            Expr::Cast { expr, data_type, .. } => {
                let (to, _) = column_type(data_type)?;
                let (term, from) = self.term(expr, Some(to))?;
                Ok((term.cast(from, to), to))
            }
            Expr::TypedString(typed) => {
                let (of, _) = column_type(&typed.data_type)?;
                self.value(&typed.value.value, Some(of))
            }
            Expr::Interval(interval) => match (&*interval.value, &interval.leading_field) {
                (Expr::Value(value), None) => self.value(&value.value, Some(Type::Interval)),
                _ => unsupported(expression),
            },
            Expr::IsNull(inner) => boolean(Term::IsNull(self.term(inner, None)?.0.boxed())),
            Expr::IsNotNull(inner) => boolean(not(Term::IsNull(self.term(inner, None)?.0.boxed()))),
            Expr::IsTrue(inner) | Expr::IsNotTrue(inner) | Expr::IsFalse(inner) | Expr::IsNotFalse(inner) => {
                let is_true = matches!(expression, Expr::IsTrue(_) | Expr::IsNotTrue(_));
                let is_negated = matches!(expression, Expr::IsNotTrue(_) | Expr::IsNotFalse(_));
                let inner = self.wanted(inner, Type::Boolean)?.boxed();
                let value = Term::Value(Value::Boolean(is_true)).boxed();
                boolean(negated(is_negated, Term::Compare(Comparison::Same, inner, value)))
            }
            Expr::IsDistinctFrom(one, two) | Expr::IsNotDistinctFrom(one, two) => {
                let is_negated = matches!(expression, Expr::IsDistinctFrom(..));
                boolean(negated(is_negated, self.compare(Comparison::Same, one, two)?))
            }
            Expr::Between { expr, negated: is_negated, low, high } => {
                let least = self.compare(Comparison::AtLeast, expr, low)?;
                let most = self.compare(Comparison::AtMost, expr, high)?;
                boolean(negated(*is_negated, Term::And(least.boxed(), most.boxed())))
            }
            Expr::In { expr, target, negated: is_negated, .. } => {
                boolean(negated(*is_negated, self.contains(expr, target)?))
            }
            Expr::Like { negated: is_negated, any: false, expr, pattern, escape_char: None }
            | Expr::ILike { negated: is_negated, any: false, expr, pattern, escape_char: None } => {
                let minds_case = matches!(expression, Expr::Like { .. });
                let text = self.wanted(expr, Type::Text)?.boxed();
                let pattern = self.wanted(pattern, Type::Text)?.boxed();
                boolean(negated(*is_negated, Term::Like(text, pattern, minds_case)))
            }
            Expr::UnaryOp { op: ast::UnaryOperator::Not, expr } => boolean(not(self.wanted(expr, Type::Boolean)?)),
            Expr::UnaryOp { op: ast::UnaryOperator::Plus, expr } => self.term(expr, hint),
            Expr::UnaryOp { op: ast::UnaryOperator::Minus, expr } => {
                let (term, of) = self.term(expr, hint)?;
                let zero = if of.is_whole() || of == Type::Interval { Value::Whole(0) } else { Value::Float(0.0) };
                Ok((Term::Calculate(Operator::Subtract, of, Term::Value(zero).boxed(), term.boxed()), of))
            }
            Expr::BinaryOp { left, op, right } => self.binary(left, op, right, hint),
            Expr::AnyOp { left, compare_op: Sql::Eq, right, .. } => boolean(self.is_in_list(left, right)?),
            Expr::Case { operand, conditions, else_result, .. } => {
                self.case(operand.as_deref(), conditions, else_result.as_deref(), hint)
            }
            Expr::Exists { subquery, negated: is_negated } => {
                let (select, _) = self.subquery(subquery)?;
                boolean(negated(*is_negated, Term::Subquery(Box::new(select), SubqueryUse::Exists)))
            }
            Expr::Subquery(query) => {
                let (select, of) = self.subquery(query)?;
                Ok((Term::Subquery(Box::new(select), SubqueryUse::Value), of))
            }
            Expr::Function(function) => self.call(function, hint),
            _ => unsupported(expression),
        }
    }

    fn value(&mut self, value: &ast::Value, hint: Option<Type>) -> Result<(Term, Type)> {
        let of = hint.unwrap_or(Type::Text);
        Ok(match value {
            ast::Value::Placeholder(name) => {
                let at = number_of(name)?;
                if self.parameters.len() <= at {
                    self.parameters.resize(at + 1, None);
                }
                let known = &mut self.parameters[at];
                *known = known.or(hint);
                (Term::Parameter(at), known.unwrap_or(of))
            }
            ast::Value::Null => (Term::Value(Value::Null), of),
            ast::Value::Boolean(is_true) => (Term::Value(Value::Boolean(*is_true)), Type::Boolean),
            ast::Value::Number(digits, _) => {
                let whole = [Type::Integer, Type::Bigint].into_iter().find_map(|of| {
                    let value = Value::parse(digits, of).ok()?;
                    Some((Term::Value(value), of))
                });
                match (whole, hint) {
                    (Some(whole), _) => whole,
                    (None, Some(Type::Real | Type::Double)) => (Term::Value(Value::parse(digits, of)?), of),
                    _ => return unsupported(format!("the type numeric: write {digits}::float8")),
                }
            }
            ast::Value::SingleQuotedString(text) | ast::Value::EscapedStringLiteral(text) => {
                (Term::Value(Value::parse(text, of)?), of)
            }
            other => return unsupported(other),
        })
    }

    fn column(&self, table: Option<&str>, name: &str) -> Result<(Term, Type)> {
        let is_meant = |known: &Known| known.name == name && table.is_none_or(|table| known.table == table);
        let mut found = self.columns.iter().enumerate().filter(|(_, known)| is_meant(known));
        match (found.next(), found.next()) {
            (Some((at, known)), None) => Ok((Term::Column(at), known.of)),
            (Some(_), Some(_)) => fail("42702", format!("column reference \"{name}\" is ambiguous")),
            _ if self.around.iter().any(is_meant) => {
                unsupported("a subquery that uses columns of the statement around it")
            }
            _ => fail("42703", format!("column \"{name}\" does not exist")),
        }
    }

    /// True if the expression has no type of its own, and gets the one that is needed.
    pub fn is_open(&self, expression: &Expr) -> bool {
        let Expr::Value(value) = expression else { return false };
        match &value.value {
            ast::Value::Null | ast::Value::SingleQuotedString(_) => true,
            // A fraction gets the precision of the other side.
            ast::Value::Number(digits, _) => digits.parse::<i64>().is_err(),
            ast::Value::Placeholder(name) => number_of(name).ok().and_then(|at| *self.parameters.get(at)?).is_none(),
            _ => false,
        }
    }

    /// Translates two expressions to the same type.
    fn pair(&mut self, one: &Expr, two: &Expr) -> Result<(Term, Term, Type)> {
        let is_swapped = self.is_open(one) && !self.is_open(two);
        let (first, second) = if is_swapped { (two, one) } else { (one, two) };
        let (first, of) = self.term(first, None)?;
        let (second, other) = self.term(second, Some(of))?;
        let Some(common) = of.common(other) else {
            return fail("42883", format!("operator does not exist: {of} and {other}"));
        };
        let (first, second) = (first.cast(of, common), second.cast(other, common));
        Ok(if is_swapped { (second, first, common) } else { (first, second, common) })
    }

    fn compare(&mut self, how: Comparison, one: &Expr, two: &Expr) -> Result<Term> {
        let (one, two, _) = self.pair(one, two)?;
        Ok(Term::Compare(how, one.boxed(), two.boxed()))
    }

    fn contains(&mut self, one: &Expr, target: &ast::InTarget) -> Result<Term> {
        match target {
            ast::InTarget::List(many) => {
                let (one, of) = self.term(one, None)?;
                let many = many.iter().map(|other| self.wanted(other, of)).collect::<Result<_>>()?;
                Ok(Term::In(one.boxed(), many))
            }
            ast::InTarget::Subquery(query) => {
                let (select, of) = self.subquery(query)?;
                let one = self.wanted(one, of)?;
                Ok(Term::Subquery(Box::new(select), SubqueryUse::Contains(one.boxed())))
            }
            other => unsupported(format!("IN {other}")),
        }
    }

    /// Translates `column = ANY($1)`.
    fn is_in_list(&mut self, one: &Expr, list: &Expr) -> Result<Term> {
        let list = if let Expr::Nested(inner) = list { inner } else { list };
        let (one, of) = self.term(one, None)?;
        match self.term(list, Some(of))? {
            (Term::Parameter(at), _) => {
                self.lists.insert(at);
                Ok(Term::InParameter(one.boxed(), at))
            }
            _ => unsupported("ANY with anything but a parameter"),
        }
    }

    fn binary(&mut self, left: &Expr, operator: &Sql, right: &Expr, hint: Option<Type>) -> Result<(Term, Type)> {
        let comparison = match operator {
            Sql::Eq => Some(Comparison::Equal),
            Sql::NotEq => Some(Comparison::NotEqual),
            Sql::Lt => Some(Comparison::Less),
            Sql::LtEq => Some(Comparison::AtMost),
            Sql::Gt => Some(Comparison::Greater),
            Sql::GtEq => Some(Comparison::AtLeast),
            _ => None,
        };
        if let Some(how) = comparison {
            return Ok((self.compare(how, left, right)?, Type::Boolean));
        }
        let operator = match operator {
            Sql::And | Sql::Or => {
                let one = self.wanted(left, Type::Boolean)?.boxed();
                let two = self.wanted(right, Type::Boolean)?.boxed();
                let term = if *operator == Sql::And { Term::And(one, two) } else { Term::Or(one, two) };
                return Ok((term, Type::Boolean));
            }
            Sql::StringConcat => {
                let mut text = |expression| {
                    let (term, of) = self.term(expression, Some(Type::Text))?;
                    Ok(term.cast(of, Type::Text).boxed())
                };
                let (one, two) = (text(left)?, text(right)?);
                return Ok((Term::Calculate(Operator::Concatenate, Type::Text, one, two), Type::Text));
            }
            Sql::Plus => Operator::Add,
            Sql::Minus => Operator::Subtract,
            Sql::Multiply => Operator::Multiply,
            Sql::Divide => Operator::Divide,
            Sql::Modulo => Operator::Remainder,
            other => return unsupported(format!("the operator {other}")),
        };
        self.calculate(left, operator, right, hint)
    }

    /// Calculates with numbers, times and intervals.
    fn calculate(&mut self, left: &Expr, operator: Operator, right: &Expr, hint: Option<Type>) -> Result<(Term, Type)> {
        let mut known = [None, None];
        for (side, expression) in known.iter_mut().zip([left, right]) {
            if !self.is_open(expression) {
                *side = Some(self.term(expression, hint)?);
            }
        }
        // The type of a side that has none, next to the type of the other.
        let beside = |other: &Option<(Term, Type)>| match (other, operator) {
            (None, _) => hint.unwrap_or(Type::Integer),
            (Some((_, of)), Operator::Add) if of.is_time() => Type::Interval,
            (Some((_, Type::Interval)), Operator::Multiply | Operator::Divide) => Type::Double,
            (Some((_, of)), _) => *of,
        };
        let wanted = [beside(&known[1]), beside(&known[0])];
        let [one, two] = known;
        let (one, of) = one.map_or_else(|| self.term(left, Some(wanted[0])), Ok)?;
        let (two, other) = two.map_or_else(|| self.term(right, Some(wanted[1])), Ok)?;
        let result = match (of, operator, other) {
            (of, _, other) if of.is_number() && other.is_number() => of.common(other),
            (of, Operator::Add | Operator::Subtract | Operator::Multiply, other)
                if [of, other].contains(&Type::Numeric) =>
            {
                of.common(other)
            }
            (of, Operator::Add | Operator::Subtract, Type::Interval) if of.is_time() || of == other => Some(of),
            (Type::Interval, Operator::Add, other) if other.is_time() => Some(other),
            (of, Operator::Subtract, other) if of.is_time() && other.is_time() => Some(Type::Interval),
            (Type::Interval, Operator::Multiply | Operator::Divide, other) if other.is_number() => Some(Type::Interval),
            (of, Operator::Multiply, Type::Interval) if of.is_number() => Some(Type::Interval),
            _ => None,
        };
        let Some(result) = result else {
            return fail("42883", format!("operator does not exist: {of} and {other}"));
        };
        let (one, two) = if result.is_number() || result == Type::Numeric {
            (one.cast(of, result), two.cast(other, result))
        } else {
            (one, two)
        };
        Ok((Term::Calculate(operator, result, one.boxed(), two.boxed()), result))
    }

    /// Translates expressions to the same type. Those without a type of their own get that of the others.
    pub fn unified(&mut self, expressions: &[&Expr], hint: Option<Type>) -> Result<(Vec<Term>, Type)> {
        let (mut known, mut common) = (Vec::new(), None);
        for expression in expressions {
            if self.is_open(expression) {
                known.push(None);
                continue;
            }
            let (term, of) = self.term(expression, hint)?;
            common = match common.map_or(Some(of), |common: Type| common.common(of)) {
                Some(common) => Some(common),
                None => return fail("42804", format!("{expression} has another type than the expressions before")),
            };
            known.push(Some((term, of)));
        }
        let common = common.or(hint).unwrap_or(Type::Text);
        let term = |(expression, known): (&&Expr, Option<(Term, Type)>)| match known {
            Some((term, of)) => Ok(term.cast(of, common)),
            None => self.wanted(expression, common),
        };
        Ok((expressions.iter().zip(known).map(term).collect::<Result<_>>()?, common))
    }

    fn case(
        &mut self,
        operand: Option<&Expr>,
        cases: &[ast::CaseWhen],
        last: Option<&Expr>,
        hint: Option<Type>,
    ) -> Result<(Term, Type)> {
        let condition = |case: &ast::CaseWhen| match operand {
            Some(operand) => self.compare(Comparison::Equal, operand, &case.condition),
            None => self.wanted(&case.condition, Type::Boolean),
        };
        let conditions: Vec<Term> = cases.iter().map(condition).collect::<Result<_>>()?;
        let results: Vec<&Expr> = cases.iter().map(|case| &case.result).chain(last).collect();
        let (mut results, of) = self.unified(&results, hint)?;
        let last = if last.is_some() { results.pop() } else { None };
        let last = last.unwrap_or(Term::Value(Value::Null));
        Ok((Term::Case(conditions.into_iter().zip(results).collect(), last.boxed()), of))
    }

    /// Translates a query that does not depend on the row around it.
    fn subquery(&mut self, query: &ast::Query) -> Result<(Select, Type)> {
        let select = self.apart(|inner| select_of(inner, query))?;
        let of = select.output.first().map_or(Type::Text, |output| output.of);
        Ok((select, of))
    }
}

/// The number of a parameter, from 0.
fn number_of(placeholder: &str) -> Result<usize> {
    match placeholder.strip_prefix('$').and_then(|digits| digits.parse::<u16>().ok()) {
        Some(number @ 1..) => Ok(usize::from(number) - 1),
        _ => fail("42P02", format!("there is no parameter {placeholder}")),
    }
}

fn not(term: Term) -> Term {
    Term::Not(term.boxed())
}

fn negated(is_negated: bool, term: Term) -> Term {
    if is_negated { not(term) } else { term }
}
