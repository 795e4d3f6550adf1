//! Turns the `Debug` output of operations and results into the values of a history, and sentences into rules.

use shakedown_checkers::{Rule, Value};

use crate::{Invocation, interned};

/// The rule for a sentence: `no show is oversold` gets the name `no-show-is-oversold`.
pub fn rule_of(sentence: &str) -> Rule {
    let words: Vec<&str> = sentence.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    Rule { name: interned(&words.join("-").to_lowercase()), summary: interned(sentence) }
}

/// The variant of an enum becomes the function, and its fields become the argument.
pub(super) fn invocation(printed: &str) -> Invocation {
    let (name, rest) = printed.split_at(printed.find([' ', '(']).unwrap_or(printed.len()));
    let is_name = name.starts_with(char::is_alphabetic) && name.chars().all(|c| c.is_alphanumeric() || c == '_');
    let (function, rest) = if is_name { (interned(name), rest.trim_start()) } else { ("invoke", printed) };
    Invocation { function, key: None, value: value(rest) }
}

/// A value that prints as this text does.
pub(super) fn value(printed: &str) -> Value {
    let text = printed.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
    match (printed.parse::<i64>(), printed.parse(), text) {
        _ if printed.is_empty() || printed == "()" => Value::Nil,
        (Ok(number), ..) if number.to_string() == printed => Value::Int(number),
        (_, Ok(truth), _) => Value::Bool(truth),
        (.., Some(text)) if !text.contains(['"', '\\']) => Value::text(text),
        _ => Value::text(printed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_and_results_print_as_their_types_do() {
        for printed in ["Reserve { show: 1, name: \"a } b\" }", "Pay (1, 2)", "Pay (1)", "Balance"] {
            let Invocation { function, value, .. } = invocation(&printed.replace(" (", "("));
            assert_eq!(format!("{function} {value}").trim_end_matches(" nil"), printed);
        }
        for printed in
            ["7", "true", "SoldOut", "Some(\"a b\")", "[1, 2]", "Ok(Ticket { seat: 1 })", "\"a b\"", "{1: 2}"]
        {
            assert_eq!(value(printed).to_string(), printed);
        }
        assert_eq!(invocation("(1, 2)").function, "invoke");
        assert_eq!(rule_of("No show's oversold!").name, "no-show-s-oversold");
    }
}
