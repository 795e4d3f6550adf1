//! Parses EDN values directly from tokens.
//!
//! Keywords and symbols become text without their colon. Characters, ratios and `##Inf` become text, too. A tagged
//! value (`#inst "…"`) becomes the value after its tag.

use shakedown_history::Value;
use shakedown_history::internal::{KEY_NESTING, NESTING, OpenList, pack, pack_int, pack_text};

use super::number::number;
use super::text::{character, unescaped};
use super::token::{Bracket, Token, Tokens};
use crate::problem::Problem;

pub(crate) struct Forms<'a> {
    pub(crate) tokens: Tokens<'a>,
    /// Items of the lists that are still open.
    items: Vec<Value>,
    /// True if a text in a list starts like a number.
    pub(crate) may_spell_numbers: bool,
}

/// A token with its offset.
pub(crate) type Placed<'a> = (usize, Token<'a>);

/// The remaining nesting depth: of all forms, and of maps or sets inside keys.
#[derive(Clone, Copy)]
pub(crate) struct Depth {
    forms: usize,
    keys: usize,
}

impl Depth {
    pub(crate) const TOP: Depth = Depth { forms: NESTING, keys: KEY_NESTING };

    /// The depth inside the form at this offset.
    pub(crate) fn inside(self, at: usize) -> Result<Depth, Problem> {
        let forms = self.forms.checked_sub(1).ok_or_else(|| {
            Problem::new(
                at,
                format_args!("found a value nested more than {NESTING} levels deep: expected fewer levels"),
            )
        })?;
        Ok(Depth { forms, ..self })
    }

    /// The depth inside the keys of the map or set at this offset.
    fn in_keys(self, at: usize) -> Result<Depth, Problem> {
        let keys = self.keys.checked_sub(1).ok_or_else(|| {
            let limit = KEY_NESTING;
            Problem::new(
                at,
                format_args!(
                    "found maps or sets inside keys or sets more than {limit} levels deep: expected fewer levels"
                ),
            )
        })?;
        Ok(Depth { keys, ..self })
    }
}

impl<'a> Forms<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        Forms { tokens: Tokens::new(text), items: Vec::new(), may_spell_numbers: false }
    }

    /// The offset reached so far.
    pub(crate) fn at(&self) -> usize {
        self.tokens.at()
    }

    /// Reads the next form. The flag is true if it is a keyword.
    pub(crate) fn value_or_keyword(&mut self) -> Result<(Value, bool), Problem> {
        let (at, token) = self.first_token(Depth::TOP)?;
        let is_keyword = matches!(token, Token::Keyword(_));
        Ok((self.value(at, token, Depth::TOP)?, is_keyword))
    }

    /// The first token of the next form, a closing bracket, or the end. Skips metadata and discarded forms.
    pub(crate) fn first_token(&mut self, depth: Depth) -> Result<Placed<'a>, Problem> {
        let mut metadata = None;
        loop {
            match (self.tokens.next()?, metadata) {
                ((at, Token::Discard), _) => self.skip_next(depth.inside(at)?)?,
                ((at, Token::Metadata), _) => {
                    metadata = Some(at);
                    self.skip_next(depth.inside(at)?)?;
                }
                ((at, token @ (Token::End | Token::Close(_))), Some(_)) => return Err(no_form(at, token)),
                (placed, _) => return Ok(placed),
            }
        }
    }

    /// Parses the form that starts with this token.
    pub(crate) fn value(&mut self, at: usize, token: Token<'a>, depth: Depth) -> Result<Value, Problem> {
        Ok(match token {
            Token::Nil => Value::Nil,
            Token::True => Value::Bool(true),
            Token::False => Value::Bool(false),
            Token::Int(number) => Value::Int(number),
            Token::Number(written) => number(written).map_err(|sentence| Problem::new(at, sentence))?,
            Token::Keyword(text) | Token::Symbol(text) => Value::text(text),
            Token::String(text) => Value::text(text),
            Token::Escaped(text) => Value::Text(unescape(at, text)?.into_boxed_str()),
            Token::Character(written) => match character(written) {
                Ok(char) => Value::text(char.encode_utf8(&mut [0; 4])),
                Err(sentence) => return Err(Problem::new(at, sentence)),
            },
            Token::Open(bracket @ (Bracket::Square | Bracket::Round)) => self.list(bracket, depth.inside(at)?)?,
            Token::Open(Bracket::Set) => self.set(at, depth)?,
            Token::Open(Bracket::Curly) => self.map(at, None, depth)?,
            Token::Namespace(name) => match self.tokens.next()? {
                (_, Token::Open(Bracket::Curly)) => self.map(at, Some(name), depth)?,
                (at, other) => return Err(no_form(at, other)),
            },
            Token::Tag(_) => {
                let depth = depth.inside(at)?;
                let (at, token) = self.first_token(depth)?;
                self.value(at, token, depth)?
            }
            Token::End | Token::Close(_) | Token::Discard | Token::Metadata => return Err(no_form(at, token)),
        })
    }

    /// Like [`Forms::value`], but appends the value in packed form, without building a tree.
    pub(crate) fn pack(&mut self, at: usize, token: Token<'a>, depth: Depth, out: &mut Vec<u8>) -> Result<(), Problem> {
        match token {
            Token::Int(number) => pack_int(number, out),
            Token::Keyword(text) | Token::Symbol(text) => pack_text(text, out),
            Token::String(text) => {
                self.may_spell_numbers |= text.starts_with(|first: char| first.is_ascii_digit() || first == '-');
                pack_text(text, out);
            }
            Token::Open(bracket @ (Bracket::Square | Bracket::Round)) => {
                let depth = depth.inside(at)?;
                let list = OpenList::begin(out);
                let mut items = 0;
                while let Some((at, token)) = self.item(bracket, depth)? {
                    self.pack(at, token, depth, out)?;
                    items += 1;
                }
                list.end(items, out);
            }
            _ => pack(&self.value(at, token, depth)?, out),
        }
        Ok(())
    }

    /// Skips the form that starts with this token, and checks its syntax.
    pub(crate) fn skip(&mut self, at: usize, token: Token<'a>, depth: Depth) -> Result<(), Problem> {
        match token {
            Token::Open(bracket) => {
                let inner = depth.inside(at)?;
                let mut forms = 0;
                loop {
                    match self.item(bracket, inner)? {
                        Some((at, token)) => self.skip(at, token, inner)?,
                        None if bracket == Bracket::Curly && forms % 2 == 1 => {
                            return Err(no_value(self.tokens.at() - 1));
                        }
                        None => return Ok(()),
                    }
                    forms += 1;
                }
            }
            Token::Tag(_) | Token::Namespace(_) => self.skip_next(depth.inside(at)?),
            Token::End | Token::Close(_) | Token::Discard | Token::Metadata => Err(no_form(at, token)),
            Token::Number(_) | Token::Escaped(_) | Token::Character(_) => self.value(at, token, depth).map(drop),
            _ => Ok(()),
        }
    }

    fn skip_next(&mut self, depth: Depth) -> Result<(), Problem> {
        let (at, token) = self.first_token(depth)?;
        self.skip(at, token, depth)
    }

    /// The first token of the next form in a bracket, or `None` after the closing bracket.
    #[inline(always)]
    pub(crate) fn item(&mut self, bracket: Bracket, depth: Depth) -> Result<Option<Placed<'a>>, Problem> {
        let (at, token) = self.first_token(depth)?;
        match token {
            Token::Close(close) if close.closer() == bracket.closer() => Ok(None),
            Token::Close(close) => {
                let (found, expected) = (close.closer(), bracket.closer());
                let problem =
                    format_args!("found `{found}`, which closes nothing here: expected `{expected}`").to_string();
                Err(Problem::new(at, problem))
            }
            Token::End => {
                let kind = Token::Open(bracket).kind();
                let problem = format_args!("found the end of the text inside {kind}: expected `{}`", bracket.closer())
                    .to_string();
                Err(Problem::new(at, problem))
            }
            _ => Ok(Some((at, token))),
        }
    }

    fn list(&mut self, bracket: Bracket, depth: Depth) -> Result<Value, Problem> {
        let begin = self.items.len();
        while let Some((at, token)) = self.item(bracket, depth)? {
            let item = self.value(at, token, depth)?;
            self.items.push(item);
        }
        Ok(Value::List(self.items.drain(begin..).collect()))
    }

    fn set(&mut self, at: usize, depth: Depth) -> Result<Value, Problem> {
        let depth = depth.inside(at)?.in_keys(at)?;
        let begin = self.tokens.at();
        let mut items = Vec::new();
        while let Some((at, token)) = self.item(Bracket::Set, depth)? {
            let item = self.value(at, token, depth)?;
            items.push((item.clone(), item));
        }
        Value::map(items).map_err(|twice| {
            let at = self.second(&twice, begin, Bracket::Set, None, depth).unwrap_or(at);
            Problem::new(at, format_args!("found the element {twice} twice in a set: expected it once"))
        })
    }

    fn map(&mut self, at: usize, namespace: Option<&str>, depth: Depth) -> Result<Value, Problem> {
        let values = depth.inside(at)?;
        let keys = values.in_keys(at)?;
        let begin = self.tokens.at();
        let mut entries = Vec::new();
        while let Some((at, token)) = self.item(Bracket::Curly, values)? {
            let key = self.key(at, token, namespace, keys)?;
            let (at, token) = self.value_of_key(values)?;
            entries.push((key, self.value(at, token, values)?));
        }
        Value::map(entries).map_err(|twice| {
            let at = self.second(&twice, begin, Bracket::Curly, namespace, keys).unwrap_or(at);
            Problem::new(at, format_args!("found the key {twice} twice in a map: expected it once"))
        })
    }

    /// The first token of the value that follows a key.
    #[inline(always)]
    pub(crate) fn value_of_key(&mut self, depth: Depth) -> Result<Placed<'a>, Problem> {
        let found = self.first_token(depth)?;
        if let (at, Token::Close(Bracket::Curly)) = found { Err(no_value(at)) } else { Ok(found) }
    }

    fn key(&mut self, at: usize, token: Token<'a>, namespace: Option<&str>, depth: Depth) -> Result<Value, Problem> {
        match (namespace, token) {
            (Some(namespace), Token::Keyword(name) | Token::Symbol(name)) => Ok(match name.strip_prefix("_/") {
                Some(name) => Value::text(name),
                None if name.contains('/') => Value::text(name),
                None => Value::text(&format!("{namespace}/{name}")),
            }),
            _ => self.value(at, token, depth),
        }
    }

    /// Finds the second occurrence of a key, in the map or set whose first form is at `begin`. Parses the text again,
    /// which is fast enough for error messages.
    fn second(
        &mut self,
        twice: &Value,
        begin: usize,
        bracket: Bracket,
        namespace: Option<&str>,
        depth: Depth,
    ) -> Option<usize> {
        self.tokens.go_back(begin);
        let mut seen = 0;
        while let Some((at, token)) = self.item(bracket, depth).ok()? {
            seen += usize::from(self.key(at, token, namespace, depth).ok()? == *twice);
            if seen == 2 {
                return Some(at);
            }
            if bracket == Bracket::Curly {
                self.skip_next(depth).ok()?;
            }
        }
        None
    }
}

/// Resolves the escapes of a string whose opening quote is at this offset.
pub(crate) fn unescape(at: usize, text: &str) -> Result<String, Problem> {
    unescaped(text).map_err(|problem| problem.shifted(at + 1))
}

/// The error for a missing form.
fn no_form(at: usize, token: Token<'_>) -> Problem {
    Problem::new(at, format_args!("found {}: expected an EDN value", token.kind()))
}

fn no_value(at: usize) -> Problem {
    Problem::new(at, "found a key without a value in a map: expected a value after each key")
}
