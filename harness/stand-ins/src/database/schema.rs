//! Creates tables, indexes and constraints, and removes tables.

use std::collections::{BTreeMap, BTreeSet};

use sqlparser::ast;

use super::tables::{Column, ColumnDefault, Table, column_type, last_name, name_of};
use super::terms::Term;
use super::translator::Translator;
use super::values::{Result, Type, Value, fail, unsupported};

/// The reverse of a change to the tables, for a rollback.
pub enum Undo {
    /// Removes a new table.
    Remove(String),
    /// Restores a dropped table.
    Restore(Box<Table>),
    /// Removes the last unique index of a table.
    RemoveIndex(String),
}

impl Undo {
    pub fn apply(self, tables: &mut BTreeMap<String, Table>) {
        match self {
            Undo::Remove(name) => _ = tables.remove(&name),
            Undo::Restore(table) => _ = tables.insert(table.name.clone(), *table),
            Undo::RemoveIndex(name) => {
                if let Some(table) = tables.get_mut(&name) {
                    table.uniques.pop();
                }
            }
        }
    }
}

/// Executes a statement that changes the schema. Returns the name of the command, and the steps that undo it.
pub fn change(tables: &mut BTreeMap<String, Table>, statement: &ast::Statement) -> Result<(&'static str, Vec<Undo>)> {
    match statement {
        ast::Statement::CreateTable(create) => {
            let table = new_table(create)?;
            let name = table.name.clone();
            match (tables.contains_key(&name), create.if_not_exists) {
                (false, _) => {
                    tables.insert(name.clone(), table);
                    Ok(("CREATE TABLE", vec![Undo::Remove(name)]))
                }
                (true, true) => Ok(("CREATE TABLE", Vec::new())),
                (true, false) => fail("42P07", format!("relation \"{name}\" already exists")),
            }
        }
        ast::Statement::CreateIndex(create) => Ok(("CREATE INDEX", create_index(tables, create)?)),
        ast::Statement::Drop { object_type: ast::ObjectType::Table, names, if_exists, .. } => {
            let names: Vec<String> = names.iter().map(last_name).collect::<Result<_>>()?;
            if let Some(missing) = names.iter().find(|name| !tables.contains_key(*name) && !if_exists) {
                return fail("42P01", format!("table \"{missing}\" does not exist"));
            }
            let is_locked = |table: &Table| table.rows.values().any(|row| row.holder.is_some());
            if names.iter().any(|name| tables.get(name).is_some_and(is_locked)) {
                return unsupported("DROP TABLE while a transaction has locked its rows");
            }
            let dropped = names.iter().filter_map(|name| tables.remove(name));
            Ok(("DROP TABLE", dropped.map(|table| Undo::Restore(Box::new(table))).collect()))
        }
        other => unsupported(other),
    }
}

fn create_index(tables: &mut BTreeMap<String, Table>, create: &ast::CreateIndex) -> Result<Vec<Undo>> {
    let (name, table) = (create.name.as_ref().map(last_name).transpose()?, last_name(&create.table_name)?);
    let Some(table) = tables.get_mut(&table) else {
        return fail("42P01", format!("relation \"{table}\" does not exist"));
    };
    let columns = indexed(table, &create.columns)?;
    let is_known = name.is_some() && table.uniques.iter().any(|unique| Some(&unique.name) == name.as_ref());
    if !create.unique || is_known {
        return Ok(Vec::new());
    }
    if create.predicate.is_some() {
        return unsupported("a unique index with WHERE");
    }
    let mut keys = BTreeSet::new();
    let rows = table.rows.values().filter_map(|row| row.versions.last()?.1.as_ref());
    let key = |row: &Vec<Value>| columns.iter().map(|at| row[*at].clone()).collect::<Vec<Value>>();
    if !rows.map(key).filter(|key| !key.iter().any(Value::is_null)).all(|key| keys.insert(key)) {
        return fail("23505", format!("could not create unique index \"{}\"", name.unwrap_or_default()));
    }
    table.add_unique(columns, false, name);
    Ok(vec![Undo::RemoveIndex(table.name.clone())])
}

fn new_table(create: &ast::CreateTable) -> Result<Table> {
    if create.query.is_some() || create.like.is_some() || create.inherits.is_some() || create.partition_by.is_some() {
        return unsupported("CREATE TABLE with AS, LIKE, INHERITS or PARTITION BY");
    }
    let mut table = Table::named(last_name(&create.name)?);
    let mut checks = Vec::new();
    for column in &create.columns {
        add_column(&mut table, column, &mut checks)?;
    }
    for constraint in &create.constraints {
        match constraint {
            ast::TableConstraint::ForeignKey(_) => {}
            ast::TableConstraint::PrimaryKey(key) => {
                let columns = indexed(&table, &key.columns)?;
                table.add_unique(columns, true, key.name.as_ref().map(name_of));
            }
            ast::TableConstraint::Unique(key) => {
                let columns = indexed(&table, &key.columns)?;
                table.add_unique(columns, false, key.name.as_ref().map(name_of));
            }
            ast::TableConstraint::Check(check) => checks.push(check),
            other => return unsupported(other),
        }
    }
    for check in checks {
        let mut translator = Translator::default();
        translator.add_table(&table, &table.name);
        let mut term = translator.wanted(&check.expr, Type::Boolean)?;
        // The default name includes the column, if the check uses exactly one.
        let columns: Vec<usize> = term.columns().into_iter().collect();
        let usual = match columns[..] {
            [at] => format!("{}_{}_check", table.name, table.columns[at].name),
            _ => format!("{}_check", table.name),
        };
        let name = check.name.as_ref().map_or(usual, name_of);
        table.checks.push((name, term));
    }
    Ok(table)
}

fn add_column<'a>(
    table: &mut Table,
    column: &'a ast::ColumnDef,
    checks: &mut Vec<&'a ast::CheckConstraint>,
) -> Result<()> {
    let (of, is_serial) = column_type(&column.data_type)?;
    let longest = match &column.data_type {
        ast::DataType::Varchar(length) | ast::DataType::CharacterVarying(length) => match length {
            Some(ast::CharacterLength::IntegerLength { length, .. }) => Some(*length),
            _ => None,
        },
        _ => None,
    };
    let default = if is_serial { ColumnDefault::Sequence } else { ColumnDefault::Term(Term::Value(Value::Null)) };
    let at = table.columns.len();
    table.columns.push(Column { name: name_of(&column.name), of, longest, is_required: is_serial, default });
    for option in &column.options {
        match &option.option {
            ast::ColumnOption::Null | ast::ColumnOption::ForeignKey(_) => {}
            ast::ColumnOption::NotNull => table.columns[at].is_required = true,
            ast::ColumnOption::Default(term) => {
                table.columns[at].default = ColumnDefault::Term(Translator::default().wanted(term, of)?);
            }
            ast::ColumnOption::Generated { generation_expr: None, .. } => {
                (table.columns[at].default, table.columns[at].is_required) = (ColumnDefault::Sequence, true);
            }
            ast::ColumnOption::PrimaryKey(_) => table.add_unique(vec![at], true, option.name.as_ref().map(name_of)),
            ast::ColumnOption::Unique(_) => table.add_unique(vec![at], false, option.name.as_ref().map(name_of)),
            ast::ColumnOption::Check(check) => checks.push(check),
            other => return unsupported(other),
        }
    }
    Ok(())
}

/// The columns of a constraint or an index.
fn indexed(table: &Table, columns: &[ast::IndexColumn]) -> Result<Vec<usize>> {
    let column = |indexed: &ast::IndexColumn| match &indexed.column.expr {
        ast::Expr::Identifier(name) => table.column(&name_of(name)),
        other => unsupported(format!("an index over {other}")),
    };
    columns.iter().map(column).collect()
}
