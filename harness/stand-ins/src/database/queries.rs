//! Translates SQL statements: finds their tables and columns.

use sqlparser::ast::{self, Expr, SetExpr};

use super::expressions::Translator;
use super::statements::{
    Conflict, ConflictUpdate, Delete, Insert, Isolation, LockWait, Output, Rows, Scope, Select, Source, Statement,
    Update,
};
use super::tables::{Table, last_name, name_of};
use super::terms::{Order, Term};
use super::values::{Result, Type, Value, fail, unsupported};

pub fn statement_of(translator: &mut Translator<'_>, statement: &ast::Statement) -> Result<Statement> {
    use ast::Statement as Sql;
    Ok(match statement {
        Sql::Query(query) => Statement::Select(select_of(translator, query)?),
        Sql::Insert(insert) => Statement::Insert(insert_of(translator, insert)?),
        Sql::Update(update) => Statement::Update(update_of(translator, update)?),
        Sql::Delete(delete) => Statement::Delete(delete_of(translator, delete)?),
        Sql::CreateTable(_) | Sql::CreateIndex(_) | Sql::Drop { .. } => Statement::Schema(Box::new(statement.clone())),
        Sql::Truncate(truncate) => {
            let ([target], None) = (&truncate.table_names[..], &truncate.identity) else {
                return unsupported("TRUNCATE with several tables or RESTART IDENTITY");
            };
            let table = last_name(&target.name)?;
            translator.table(&table)?;
            Statement::Delete(Delete { table, condition: None, returning: Vec::new() })
        }
        Sql::StartTransaction { modes, .. } => Statement::Begin(isolation(modes)),
        Sql::Commit { .. } => Statement::Commit,
        Sql::Rollback { savepoint: None, .. } => Statement::Rollback,
        Sql::Rollback { savepoint: Some(name), .. } => Statement::RollbackTo(name_of(name)),
        Sql::Savepoint { name } => Statement::Savepoint(name_of(name)),
        Sql::ReleaseSavepoint { name } => Statement::Release(name_of(name)),
        Sql::Set(set) => setting(set)?,
        Sql::Discard { .. } => Statement::Discard,
        Sql::Deallocate { .. } => Statement::Nothing("DEALLOCATE"),
        Sql::CreateExtension(_) => Statement::Nothing("CREATE EXTENSION"),
        Sql::Comment { .. } => Statement::Nothing("COMMENT"),
        other => {
            let text = other.to_string();
            let words: Vec<&str> = text.split(' ').take(2).collect();
            return unsupported(format!("the statement {}", words.join(" ")));
        }
    })
}

fn setting(set: &ast::Set) -> Result<Statement> {
    Ok(match set {
        ast::Set::SetTransaction { modes, session, .. } => match isolation(modes) {
            Some(level) if *session => Statement::Set(
                "default_transaction_isolation".to_owned(),
                Some(level.name().to_owned()),
                Scope::Session,
            ),
            Some(level) => Statement::Isolate(level),
            None => Statement::Nothing("SET"),
        },
        ast::Set::SingleAssignment { scope, variable, values, .. } => {
            let value = values.iter().map(|value| value.to_string().trim_matches('\'').to_owned());
            let value = value.collect::<Vec<_>>().join(", ");
            let is_default = value.eq_ignore_ascii_case("default");
            let is_local = matches!(scope, Some(ast::ContextModifier::Local));
            let scope = if is_local { Scope::Transaction } else { Scope::Session };
            Statement::Set(last_name(variable)?, Some(value).filter(|_| !is_default), scope)
        }
        ast::Set::SetTimeZone { .. } | ast::Set::SetNames { .. } => Statement::Nothing("SET"),
        other => return unsupported(format!("the setting {other}")),
    })
}

fn isolation(modes: &[ast::TransactionMode]) -> Option<Isolation> {
    use ast::TransactionIsolationLevel as Level;
    modes.iter().rev().find_map(|mode| match mode {
        ast::TransactionMode::IsolationLevel(Level::ReadUncommitted | Level::ReadCommitted) => {
            Some(Isolation::ReadCommitted)
        }
        ast::TransactionMode::IsolationLevel(Level::RepeatableRead | Level::Snapshot) => {
            Some(Isolation::RepeatableRead)
        }
        ast::TransactionMode::IsolationLevel(Level::Serializable) => Some(Isolation::Serializable),
        ast::TransactionMode::AccessMode(_) => None,
    })
}

/// Adds a table to the translator and returns its name.
fn table_of(translator: &mut Translator<'_>, factor: &ast::TableFactor) -> Result<String> {
    let ast::TableFactor::Table { name, alias, args: None, .. } = factor else { return unsupported(factor) };
    let name = last_name(name)?;
    let table = translator.table(&name)?;
    let alias = alias.as_ref().map_or_else(|| name.clone(), |alias| name_of(&alias.name));
    translator.add_table(table, &alias);
    Ok(name)
}

fn single_table(translator: &mut Translator<'_>, table: &ast::TableWithJoins) -> Result<String> {
    if !table.joins.is_empty() {
        return unsupported("JOIN in a statement that writes");
    }
    table_of(translator, &table.relation)
}

fn condition(translator: &mut Translator<'_>, expression: Option<&Expr>) -> Result<Option<Term>> {
    expression.map(|expression| translator.wanted(expression, Type::Boolean)).transpose()
}

pub fn select_of(translator: &mut Translator<'_>, query: &ast::Query) -> Result<Select> {
    let SetExpr::Select(from) = &*query.body else { return unsupported(format!("the query {}", query.body)) };
    if query.with.is_some() || !from.named_window.is_empty() || query.fetch.is_some() {
        return unsupported("WITH, WINDOW and FETCH");
    }
    let mut select = Select { from: sources(translator, &from.from)?, ..Select::default() };
    select.condition = condition(translator, from.selection.as_ref())?;
    select.output = outputs(translator, &from.projection)?;
    select.is_distinct = match &from.distinct {
        None | Some(ast::Distinct::All) => false,
        Some(ast::Distinct::Distinct) => true,
        Some(ast::Distinct::On(_)) => return unsupported("DISTINCT ON"),
    };
    select.having = condition(translator, from.having.as_ref())?;
    let ast::GroupByExpr::Expressions(groups, _) = &from.group_by else { return unsupported("GROUP BY ALL") };
    let groups: Vec<Term> =
        groups.iter().map(|group| by_output(translator, &select.output, group)).collect::<Result<_>>()?;
    let is_grouped = !groups.is_empty()
        || select.having.is_some()
        || select.output.iter_mut().any(|output| output.term.has_aggregate());
    select.groups = is_grouped.then_some(groups);
    if let Some(order) = &query.order_by {
        let ast::OrderByKind::Expressions(keys) = &order.kind else { return unsupported("ORDER BY ALL") };
        for key in keys {
            let is_descending = match &key.options.sort {
                None | Some(ast::OrderBySort::Asc) => false,
                Some(ast::OrderBySort::Desc) => true,
                Some(ast::OrderBySort::Using(_)) => return unsupported("ORDER BY with USING"),
            };
            let nulls_first = key.options.nulls_first.unwrap_or(is_descending);
            let by = by_output(translator, &select.output, &key.expr)?;
            select.order.push(Order { by, is_descending, nulls_first });
        }
    }
    if let Some(ast::LimitClause::LimitOffset { limit, offset, .. }) = &query.limit_clause {
        let mut number = |expression: &Expr| translator.wanted(expression, Type::Bigint);
        select.limit = limit.as_ref().map(&mut number).transpose()?;
        select.offset = offset.as_ref().map(|offset| number(&offset.value)).transpose()?;
    }
    if query.locks.iter().any(|lock| lock.lock_type == ast::LockType::Share) {
        return unsupported("FOR SHARE");
    }
    select.locks = query.locks.first().map(|lock| match lock.nonblock {
        None => LockWait::Wait,
        Some(ast::NonBlock::Nowait) => LockWait::Fail,
        Some(ast::NonBlock::SkipLocked) => LockWait::Skip,
    });
    if select.locks.is_some() && (select.from.len() != 1 || select.groups.is_some()) {
        return unsupported("FOR UPDATE with several tables or with aggregates");
    }
    Ok(select)
}

fn sources(translator: &mut Translator<'_>, from: &[ast::TableWithJoins]) -> Result<Vec<Source>> {
    let mut sources = Vec::new();
    for with_joins in from {
        let table = table_of(translator, &with_joins.relation)?;
        sources.push(Source { table, joined_if: None, keeps_others: false });
        for join in &with_joins.joins {
            use ast::JoinOperator as Join;
            let table = table_of(translator, &join.relation)?;
            let (constraint, keeps_others) = match &join.join_operator {
                Join::Join(constraint) | Join::Inner(constraint) | Join::CrossJoin(constraint) => (constraint, false),
                Join::Left(constraint) | Join::LeftOuter(constraint) => (constraint, true),
                _ => return unsupported("joins other than INNER, LEFT and CROSS"),
            };
            let joined_if = match constraint {
                ast::JoinConstraint::On(on) => Some(translator.wanted(on, Type::Boolean)?),
                ast::JoinConstraint::None => None,
                _ => return unsupported("joins with USING or NATURAL"),
            };
            sources.push(Source { table, joined_if, keeps_others });
        }
    }
    Ok(sources)
}

/// Translates an expression that may also be the name or the number of a column in the result.
fn by_output(translator: &mut Translator<'_>, output: &[Output], expression: &Expr) -> Result<Term> {
    let column = match expression {
        Expr::Value(value) => match &value.value {
            ast::Value::Number(digits, _) => {
                digits.parse::<usize>().ok().and_then(|nth| output.get(nth.checked_sub(1)?))
            }
            _ => None,
        },
        Expr::Identifier(name) => output.iter().find(|column| column.name == name_of(name)),
        _ => None,
    };
    column.map_or_else(|| Ok(translator.term(expression, None)?.0), |column| Ok(column.term.clone()))
}

fn outputs(translator: &mut Translator<'_>, items: &[ast::SelectItem]) -> Result<Vec<Output>> {
    let mut outputs = Vec::new();
    for item in items {
        let (expression, name) = match item {
            ast::SelectItem::UnnamedExpr(expression) => (expression, usual_name(expression)),
            ast::SelectItem::ExprWithAlias { expr, alias } => (expr, name_of(alias)),
            ast::SelectItem::Wildcard(_) => {
                let all = translator.all_columns(None).into_iter();
                outputs.extend(all.map(|(name, of, term)| Output { name, of, term }));
                continue;
            }
            ast::SelectItem::QualifiedWildcard(ast::SelectItemQualifiedWildcardKind::ObjectName(table), _) => {
                let all = translator.all_columns(Some(&last_name(table)?)).into_iter();
                outputs.extend(all.map(|(name, of, term)| Output { name, of, term }));
                continue;
            }
            other => return unsupported(other),
        };
        let (term, of) = translator.term(expression, None)?;
        outputs.push(Output { name, of, term });
    }
    Ok(outputs)
}

/// The name of a column in the result that the query does not name.
fn usual_name(expression: &Expr) -> String {
    match expression {
        Expr::Identifier(name) => name_of(name),
        Expr::CompoundIdentifier(names) => names.last().map_or_else(String::new, name_of),
        Expr::Function(function) => last_name(&function.name).unwrap_or_default(),
        Expr::Cast { expr, .. } | Expr::Nested(expr) => usual_name(expr),
        Expr::Exists { .. } => "exists".to_owned(),
        _ => "?column?".to_owned(),
    }
}

fn returning(translator: &mut Translator<'_>, items: Option<&Vec<ast::SelectItem>>) -> Result<Vec<Output>> {
    items.map_or(Ok(Vec::new()), |items| outputs(translator, items))
}

fn assignments(translator: &mut Translator<'_>, table: &Table, list: &[ast::Assignment]) -> Result<Vec<(usize, Term)>> {
    let one = |assignment: &ast::Assignment| {
        let ast::AssignmentTarget::ColumnName(name) = &assignment.target else { return unsupported(assignment) };
        let at = table.column(&last_name(name)?)?;
        Ok((at, translator.wanted(&assignment.value, table.columns[at].of)?))
    };
    list.iter().map(one).collect()
}

fn insert_of(translator: &mut Translator<'_>, insert: &ast::Insert) -> Result<Insert> {
    let ast::TableObject::TableName(name) = &insert.table else { return unsupported(&insert.table) };
    let name = last_name(name)?;
    let table = translator.table(&name)?;
    let columns: Vec<usize> = match &insert.columns[..] {
        [] => (0..table.columns.len()).collect(),
        names => names.iter().map(|name| table.column(&last_name(name)?)).collect::<Result<_>>()?,
    };
    let rows = match insert.source.as_deref() {
        None => Rows::Values(vec![vec![None; table.columns.len()]]),
        Some(query) => match &*query.body {
            SetExpr::Values(values) => {
                let rows = values
                    .rows
                    .iter()
                    .map(|row| row_of(translator, table, &columns, !insert.columns.is_empty(), &row.content));
                Rows::Values(rows.collect::<Result<_>>()?)
            }
            body => {
                if let SetExpr::Select(from) = body {
                    for (item, at) in from.projection.iter().zip(&columns) {
                        // A parameter gets the type of its column.
                        if let ast::SelectItem::UnnamedExpr(value) = item
                            && translator.is_open(value)
                        {
                            translator.term(value, Some(table.columns[*at].of))?;
                        }
                    }
                }
                let mut select = translator.apart(|inner| select_of(inner, query))?;
                for (output, at) in select.output.iter_mut().zip(&columns) {
                    let term = std::mem::replace(&mut output.term, Term::Value(Value::Null));
                    output.term = term.cast(output.of, table.columns[*at].of);
                }
                Rows::Query(Box::new(select), columns)
            }
        },
    };
    let alias = insert.table_alias.as_ref().map_or_else(|| name.clone(), |alias| name_of(&alias.alias));
    translator.add_table(table, &alias);
    let returning = returning(translator, insert.returning.as_ref())?;
    let conflict = match &insert.on {
        None => None,
        Some(ast::OnInsert::OnConflict(conflict)) => Some(conflict_of(translator, table, conflict)?),
        Some(other) => return unsupported(other),
    };
    Ok(Insert { table: name, rows, conflict, returning })
}

/// The terms of a new row, for all columns of its table. `is_listed` is true if the statement names its columns.
fn row_of(
    translator: &mut Translator<'_>,
    table: &Table,
    columns: &[usize],
    is_listed: bool,
    values: &[Expr],
) -> Result<Vec<Option<Term>>> {
    if values.len() > columns.len() {
        return fail("42601", "INSERT has more expressions than target columns");
    }
    if values.len() < columns.len() && is_listed {
        return fail("42601", "INSERT has more target columns than expressions");
    }
    let mut row = vec![None; table.columns.len()];
    for (at, value) in columns.iter().zip(values) {
        let is_default = matches!(value, Expr::Identifier(name) if name.value.eq_ignore_ascii_case("default"));
        if !is_default {
            row[*at] = Some(translator.wanted(value, table.columns[*at].of)?);
        }
    }
    Ok(row)
}

fn conflict_of(translator: &mut Translator<'_>, table: &Table, conflict: &ast::OnConflict) -> Result<Conflict> {
    let columns: Option<Vec<usize>> = match &conflict.conflict_target {
        None => None,
        Some(ast::ConflictTarget::Columns { columns, .. }) => {
            Some(columns.iter().map(|name| table.column(&name_of(name))).collect::<Result<_>>()?)
        }
        Some(ast::ConflictTarget::OnConstraint(name)) => {
            let name = last_name(name)?;
            let Some(unique) = table.uniques.iter().find(|unique| unique.name == name) else {
                return fail("42704", format!("constraint \"{name}\" for table \"{}\" does not exist", table.name));
            };
            Some(unique.columns.clone())
        }
    };
    if let Some(wanted) = &columns
        && !table.uniques.iter().any(|unique| unique.is_over(wanted))
    {
        return fail("42P10", "there is no unique or exclusion constraint matching the ON CONFLICT specification");
    }
    let update = match &conflict.action {
        ast::OnConflictAction::DoNothing => None,
        ast::OnConflictAction::DoUpdate(update) => {
            translator.add_table(table, "excluded");
            let new = assignments(translator, table, &update.assignments)?;
            Some(ConflictUpdate { new, condition: condition(translator, update.selection.as_ref())? })
        }
    };
    Ok(Conflict { columns, update })
}

fn update_of(translator: &mut Translator<'_>, update: &ast::Update) -> Result<Update> {
    if update.from.is_some() {
        return unsupported("UPDATE with FROM");
    }
    let name = single_table(translator, &update.table)?;
    let table = translator.table(&name)?;
    let new = assignments(translator, table, &update.assignments)?;
    let condition = condition(translator, update.selection.as_ref())?;
    Ok(Update { table: name, new, condition, returning: returning(translator, update.returning.as_ref())? })
}

fn delete_of(translator: &mut Translator<'_>, delete: &ast::Delete) -> Result<Delete> {
    let (ast::FromTable::WithFromKeyword(from) | ast::FromTable::WithoutKeyword(from)) = &delete.from;
    let ([from], None) = (&from[..], &delete.using) else { return unsupported("DELETE with several tables") };
    let name = single_table(translator, from)?;
    let condition = condition(translator, delete.selection.as_ref())?;
    Ok(Delete { table: name, condition, returning: returning(translator, delete.returning.as_ref())? })
}
