//! The headers compile alone, in each language that they are for, without a warning.

use std::io::Write;
use std::process::Stdio;

use crate::common::native::{Language, compiler};

fn compiles(language: Language, header: &str, code: &str) {
    let name = if language == Language::C { "c" } else { "c++" };
    let mut command = compiler(language);
    command.args(["-fsyntax-only", "-x", name, "-"]).stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("a compiler");
    let text = format!("#include <{header}>\n#include <{header}>\n{code}\n");
    child.stdin.take().expect("a pipe").write_all(text.as_bytes()).expect("the compiler reads");
    let output = child.wait_with_output().expect("the compiler ends");
    assert!(output.status.success(), "{header} as {language:?}: {}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn shoal_h_is_c11_and_cpp17_without_warnings() {
    let each: String = crate::common::of_shoal_h().iter().map(|name| format!("  (void)&{name};\n")).collect();
    for language in [Language::C, Language::Cpp] {
        // It begins with shoal.h.
        compiles(language, "shoal_captures.h", &format!("void use_each(void);\nvoid use_each(void)\n{{\n{each}}}"));
    }
}

#[test]
fn shoal_hpp_is_cpp17_without_warnings() {
    compiles(Language::Cpp, "shoal.hpp", "void use(); void use() {shoal::Interrupt interrupt{};}");
}

#[test]
fn the_headers_have_the_documented_api() {
    compiles(Language::C, "shoal.h", include_str!("documented.c"));
    compiles(Language::Cpp, "shoal.hpp", include_str!("documented.cpp"));
}

#[test]
fn each_function_of_shoal_h_is_called_by_a_program_in_c() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/c");
    let entries = std::fs::read_dir(folder).expect("the programs").map(|entry| entry.expect("an entry").path());
    let in_c =
        |path: &std::path::PathBuf| path.extension().is_some_and(|extension| extension == "c" || extension == "h");
    let code: String = entries.filter(in_c).map(|path| std::fs::read_to_string(path).expect("text")).collect();
    let uncalled: Vec<_> =
        crate::common::of_shoal_h().into_iter().filter(|name| !code.contains(&format!("{name}("))).collect();
    assert!(uncalled.is_empty(), "no program of tests/c calls {uncalled:?}");
}
