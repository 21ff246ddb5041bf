//! Reads from the installed rmw headers which errors each function documents. Only errors that a program can cause
//! count.

use crate::prefix::Prefix;
use crate::run::{at, Failure};
use std::collections::BTreeMap;

/// The error codes that wrong arguments cause. Others need a lack of memory, a missing feature or a broken system.
const OF_ARGUMENTS: [&str; 3] = ["INVALID_ARGUMENT", "INCORRECT_RMW_IMPLEMENTATION", "NODE_NAME_NON_EXISTENT"];

/// The error codes of each function, without `RMW_RET_`.
pub type Documented = BTreeMap<String, Vec<&'static str>>;

/// Reads the headers of a prefix.
pub fn read(prefix: &Prefix) -> Result<Documented, Failure> {
    let mut documented = Documented::new();
    for dir in prefix.include_dirs().iter().map(|dir| dir.join("rmw")).filter(|dir| dir.join("rmw.h").exists()) {
        for header in
            at(&dir, std::fs::read_dir(&dir))?.flatten().map(|entry| entry.path()).filter(|path| path.is_file())
        {
            documented.extend(of_header(&at(&header, std::fs::read_to_string(&header))?));
        }
    }
    Ok(documented)
}

/// Parses a header: the error codes in each comment `/** … */`, for the function that is declared after the comment.
fn of_header(text: &str) -> Documented {
    let comments = text.split("/**").filter_map(|part| part.split_once("*/"));
    comments.filter_map(|(comment, code)| Some((declared(code)?, failures(comment)))).collect()
}

fn declared(code: &str) -> Option<String> {
    let name = code.split('(').next()?.split_whitespace().last()?;
    name.starts_with("rmw_").then(|| name.to_owned())
}

fn failures(comment: &str) -> Vec<&'static str> {
    let returned: Vec<&str> = comment.lines().filter(|line| line.contains("\\return")).collect();
    let is_returned = |code: &&str| returned.iter().any(|line| line.contains(&format!("RMW_RET_{code}")));
    OF_ARGUMENTS.into_iter().filter(is_returned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_what_a_function_returns() {
        let header = "/** About the file. */\n#include <x.h>\n/// Waits.\n/**\n * \\return `RMW_RET_OK`, or\n \
                      * \\return #RMW_RET_INVALID_ARGUMENT if it is NULL, or\n * \\return RMW_RET_ERROR otherwise\n */\n\
                      RMW_PUBLIC\nrmw_ret_t\nrmw_wait(int a);";
        assert_eq!(of_header(header), Documented::from([("rmw_wait".to_owned(), vec!["INVALID_ARGUMENT"])]));
    }
}
