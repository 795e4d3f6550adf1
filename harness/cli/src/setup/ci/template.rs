//! Puts arguments into the scripts of a job definition. Up to three parsers read them there: YAML, the CI service, and
//! the shell.

use shakedown_history::internal::quoted;

/// Replaces each `@NAME@` in one pass, so that values are never searched for names. Further lines of a value get the
/// indentation of its first line, which keeps them inside a YAML block.
pub(super) fn fill(template: &str, values: &[(&str, &str)]) -> String {
    let fill_line = |line: &str| {
        let line_break = format!("\n{}", &line[..line.len() - line.trim_start().len()]);
        let (mut filled, mut rest) = (String::new(), line);
        while let Some((at, name, value)) =
            values.iter().filter_map(|(name, value)| Some((rest.find(name)?, name, value))).min()
        {
            filled += &rest[..at];
            filled += &value.replace('\n', &line_break);
            rest = &rest[at + name.len()..];
        }
        // An empty value leaves a space at the end.
        (filled + rest).trim_end().to_owned()
    };
    template.lines().map(fill_line).collect::<Vec<_>>().join("\n")
}

/// Quotes arguments for a POSIX shell whose script is a literal YAML block (`|`).
pub(super) fn words(arguments: &[impl AsRef<str>]) -> String {
    arguments.iter().map(|argument| word(argument.as_ref())).collect::<Vec<_>>().join(" ")
}

fn word(argument: &str) -> String {
    if !argument.contains(is_special) {
        return quoted(argument);
    }
    let mut word = String::new();
    for piece in argument.split_inclusive(is_special) {
        let (text, special) = piece.split_at(piece.find(is_special).unwrap_or(piece.len()));
        if !text.is_empty() {
            word += &quoted(text);
        }
        match special {
            "" => {}
            // GitHub expands `${{`, GitLab `$[[`, and Kubernetes `$(` and `$$`, even in quotes. The brackets are quoted
            // separately, so none of these sequences appears.
            "$" => word += "\\$",
            // Command substitution would drop a line break.
            "\n" => word += "'\n'",
            _ => {
                let octal: String = special.bytes().map(|byte| format!("\\{byte:03o}")).collect();
                word += &format!("\"$(printf '{octal}')\"");
            }
        }
    }
    word
}

/// True for `$`, and for characters that YAML forbids or reads as a line break.
fn is_special(char: char) -> bool {
    char.is_control() || matches!(char, '$' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_indented_and_not_searched_for_names() {
        let values = [("@RUN@", "@PARTS@\nb"), ("@PARTS@", "@RUN@"), ("@NONE@", "")];
        assert_eq!(fill("a@v4\n  @RUN@ 1/@PARTS@ @NONE@\n", &values), "a@v4\n  @PARTS@\n  b 1/@RUN@");
    }

    #[test]
    fn no_service_finds_an_expression_in_an_argument() {
        assert_eq!(words(&["store::", "a #b", ""]), "store:: 'a #b' ''");
        assert_eq!(words(&["${{ a }}", "$(JOB)", "$$", "$a"]), r"\$'{{ a }}' \$'(JOB)' \$\$ \$a");
        assert_eq!(words(&["a \n::b\u{85}"]), "'a ''\n'::b\"$(printf '\\302\\205')\"");
    }
}
