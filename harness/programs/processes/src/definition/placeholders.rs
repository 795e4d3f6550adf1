//! Replaces the placeholders of a system file, such as `{port}` and `{n1.host}`.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use shakedown_simulator::plan::offered;

use super::{Definition, Role};
use crate::error::DefinitionError::{self, Invalid};

const BUILT_IN: [&str; 11] =
    ["name", "number", "host", "port", "port2", "port3", "dir", "nodes", "majority", "mode", "here"];

/// The place of a node or of clients in one run.
#[derive(Clone, Debug)]
pub(crate) struct Address {
    pub name: String,
    pub host: Ipv4Addr,
    pub ports: [u16; 3],
    pub directory: PathBuf,
}

/// The values that a run has for all nodes.
#[derive(Default)]
pub(crate) struct Circumstances {
    pub password: String,
    pub password_file: PathBuf,
    /// True without namespaces, when all users of the machine can reach the nodes.
    pub is_exposed: bool,
    pub has_sync_faults: bool,
    pub prefers_syncfs: bool,
    /// If some nodes run as `nobody`, a directory that they can enter and only root can change.
    pub shared_with_nobody: Option<PathBuf>,
}

impl Circumstances {
    fn value(&self, name: &str) -> Option<String> {
        Some(match name {
            "exposed_password" if !self.is_exposed => String::new(),
            "password" | "exposed_password" => self.password.clone(),
            "password_file" => self.password_file.display().to_string(),
            "has_sync_faults" => self.has_sync_faults.to_string(),
            "prefers_syncfs" => self.prefers_syncfs.to_string(),
            _ => return None,
        })
    }
}

/// The values of the placeholders, as one node sees them.
#[derive(Clone, Copy)]
pub(crate) struct Placeholders<'a> {
    pub definition: &'a Definition,
    pub mode: &'a str,
    pub nodes: &'a [Address],
    pub run: &'a Circumstances,
    pub own: usize,
}

impl<'a> Placeholders<'a> {
    pub(crate) fn role(self) -> &'a Role {
        self.definition.role_at(self.own)
    }

    /// A service has the ports that it declares.
    pub(crate) fn port(self, nth: usize) -> u16 {
        let declared = self.role().service.as_ref().and_then(|service| service.ports.get(nth));
        declared.copied().unwrap_or(self.nodes[self.own].ports[nth])
    }

    pub(crate) fn expand(self, text: &str) -> Result<String, DefinitionError> {
        self.expand_within(text, &[])
    }

    /// `open` has the variables and lists that are being expanded, each with its node.
    fn expand_within(self, mut text: &str, open: &[(&str, usize)]) -> Result<String, DefinitionError> {
        let mut expanded = String::new();
        while let Some((before, rest)) = text.split_once('{') {
            expanded += before;
            if let Some((name, after)) = rest.strip_prefix('{').and_then(|rest| name_until(rest, "}}")) {
                (expanded, text) = (format!("{expanded}{{{name}}}"), after);
            } else if let Some((name, after)) = name_until(rest, "}") {
                (expanded, text) = (expanded + &self.value(name, open)?, after);
            } else {
                (expanded, text) = (expanded + "{", rest);
            }
        }
        Ok(expanded + text)
    }

    fn value(self, name: &str, open: &[(&str, usize)]) -> Result<String, DefinitionError> {
        if let Some((node, name)) = name.split_once('.') {
            let own = self
                .position_of(node)
                .ok_or_else(|| Invalid(format!("{{{node}.{name}}}: this run has no node {node}")))?;
            return Placeholders { own, ..self }.value(name, open);
        }

        let node = &self.nodes[self.own];
        let peers = self.role().among(self.nodes.len());
        Ok(match name {
            "name" => node.name.clone(),
            "number" => (self.own - peers.start + 1).to_string(),
            "host" => node.host.to_string(),
            "port" => self.port(0).to_string(),
            "port2" => self.port(1).to_string(),
            "port3" => self.port(2).to_string(),
            "dir" => node.directory.display().to_string(),
            "nodes" => peers.len().to_string(),
            "majority" => (peers.len() / 2 + 1).to_string(),
            "mode" => self.mode.to_owned(),
            "here" => self.definition.here.display().to_string(),
            _ if open.contains(&(name, self.own)) => return Err(Invalid(format!("{{{name}}} contains itself"))),
            _ => return self.defined(name, &[open, &[(name, self.own)]].concat()),
        })
    }

    /// A role stands for its first node. Within a role, `n1` is that node too.
    fn position_of(self, name: &str) -> Option<usize> {
        let count = self.nodes.len();
        if !self.definition.has_roles() {
            return self.nodes.iter().position(|known| known.name == name);
        }
        if let Ok(role) = self.definition.role_named(name) {
            return Some(role.among(count).start);
        }

        let of_own_role =
            || self.role().among(count).nth(name.strip_prefix('n')?.parse::<usize>().ok()?.checked_sub(1)?);
        self.definition.node_names(count).iter().position(|known| known == name).or_else(of_own_role)
    }

    fn defined(self, name: &str, open: &[(&str, usize)]) -> Result<String, DefinitionError> {
        let Definition { variables, lists, .. } = self.definition;
        let role = self.role();
        let of_mode = self.definition.mode(self.mode).map(|mode| &mode.variables);
        let variables = || of_mode.into_iter().flatten().chain(&role.variables).chain(variables);

        // The user's files may have a `password` of their own.
        match (variables().find(|(known, _)| *known == name), self.run.value(name)) {
            (variable, Some(value)) if variable.is_none() || role.is_included => return Ok(value),
            (Some((_, value)), _) => return self.expand_within(value, open),
            _ => {}
        }

        let Some(list) = role.lists.get(name).or(lists.get(name)) else {
            let defined = variables().map(|(name, _)| name).chain(lists.keys()).map(String::as_str);
            let offered = offered(name, &defined.chain(BUILT_IN).collect::<Vec<_>>());
            return Err(Invalid(format!("the mode {} has no placeholder {{{name}}}; {offered}", self.mode)));
        };
        let members = role.among(self.nodes.len()).filter(|node| !list.others || *node != self.own);
        let items = members.map(|own| Placeholders { own, ..self }.expand_within(&list.each, open));
        Ok(items.collect::<Result<Vec<_>, _>>()?.join(list.join.as_deref().unwrap_or(",")))
    }
}

/// The text that expands to this one.
pub(crate) fn without_placeholders(mut text: &str) -> String {
    let mut escaped = String::new();
    while let Some((before, rest)) = text.split_once('{') {
        escaped += before;
        if let Some((name, after)) = name_until(rest, "}") {
            escaped += &["{{", name, "}}"].concat();
            text = after;
        } else {
            escaped += "{";
            text = rest;
        }
    }
    escaped + text
}

fn name_until<'a>(text: &'a str, end: &str) -> Option<(&'a str, &'a str)> {
    let (name, rest) = text.split_at(text.find(|c: char| !c.is_ascii_alphanumeric() && !"_-.".contains(c))?);
    name.starts_with(|c: char| c.is_ascii_alphabetic()).then_some((name, rest.strip_prefix(end)?))
}

#[cfg(test)]
mod tests {
    use rand::seq::IndexedRandom;

    use super::*;

    fn expand(text: &str) -> Result<String, DefinitionError> {
        let file = "variables = { a = 'all', loop = '{loop}' }\nmodes.m.variables.a = 'on {name}'\n\
                    lists.peers = { each = '{name}:{port2}', others = true }";
        let node = |n: u16| Address {
            name: format!("n{n}"),
            host: Ipv4Addr::LOCALHOST,
            ports: [n, n + 10, 0],
            directory: "/{a}".into(),
        };
        let definition = &Definition { roles: vec![Role::default()], ..toml::from_str(file).unwrap() };
        let run = &Circumstances::default();
        Placeholders { definition, mode: "m", nodes: &[1, 2, 3].map(node), run, own: 1 }.expand(text)
    }

    #[test]
    fn placeholders_are_replaced_and_other_braces_stay() {
        assert_eq!(expand("{a} {peers} {n1.port} {majority} {dir}").unwrap(), "on n2 n1:11,n3:13 1 2 /{a}");
        assert_eq!(expand(r#"{"port":{port}} {{port}} {} {"#).unwrap(), r#"{"port":2} {port} {} {"#);
        assert!(expand("{prot}").unwrap_err().to_string().contains("no placeholder {prot}"));
        assert_eq!(expand("{loop}").unwrap_err().to_string(), "{loop} contains itself");
    }

    #[test]
    fn escaped_text_expands_to_itself() {
        for text in ["%{http_code}", "{{port}}", "{{{a}", "{ {port}} {}"] {
            assert_eq!(expand(&without_placeholders(text)).unwrap(), text);
        }
    }

    #[test]
    fn random_text_without_names_is_unchanged() {
        let mut chance = shakedown_simulator::simulation::chance::Seed(65).stream("text");
        for length in (0..12).cycle().take(2_000) {
            let text: String =
                (0..length).map(|_| *["{", "}", "é", "1", ".", " a"].choose(&mut chance).unwrap()).collect();
            assert_eq!(expand(&text).unwrap(), text);
        }
    }
}
