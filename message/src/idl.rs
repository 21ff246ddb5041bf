//! Reads definitions in OMG IDL, as packages install them and as bags store them (`ros2idl`). Only IDL can have keys.
//!
//! Only the subset that rosidl reads is understood. Constants and all annotations but `@key` are skipped.

use std::collections::HashMap;
use std::path::PathBuf;

use crate::field::{Container, Element, Field, FieldType, Scalar};
use crate::key::KeyFields;
use crate::model::TypeModel;
use crate::msg::full_type_name;

/// Parses a text that defines the type `type_name` and all types that it uses. `None`: the IDL is not understood, or
/// lacks a type.
pub fn parse_definition(type_name: &str, idl: &str) -> Option<TypeModel> {
    let mut structs = parse_structs(idl)?;
    let main = structs.remove(&full_type_name(type_name))?;
    structs.insert(type_name.to_owned(), main);
    TypeModel::collect(type_name, |name| structs.remove(name))
}

/// The folders of `AMENT_PREFIX_PATH`.
pub fn prefixes() -> Vec<PathBuf> {
    std::env::split_paths(&std::env::var_os("AMENT_PREFIX_PATH").unwrap_or_default()).collect()
}

/// The key fields of a message type that is installed below one of these prefixes. `None`: the type has no key, or is
/// not installed.
pub fn installed_keys(prefixes: &[PathBuf], type_name: &str) -> Option<KeyFields> {
    let read = |name: &str| {
        // The name becomes part of a path, and must not lead out of the prefix.
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '/');
        if !is_plain || name.starts_with('/') {
            return None;
        }
        let file = format!("share/{name}.idl");
        // rosidl writes these files in Latin-1.
        prefixes.iter().find_map(|prefix| std::fs::read(prefix.join(&file)).ok()).map(String::from_utf8_lossy_owned)
    };
    if !read(type_name)?.contains("@key") {
        return None;
    }
    KeyFields::of(TypeModel::collect(type_name, |name| parse_structs(&read(name)?)?.remove(name))?)
}

/// Splits a text into words and single symbols. Comments, literals in quotes, preprocessor lines and the lines with
/// which bags separate files are skipped.
fn tokens(mut text: &str) -> Vec<&str> {
    let is_in_word = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    let mut tokens = Vec::new();
    loop {
        text = text.trim_start();
        let Some(first) = text.chars().next() else { return tokens };
        let past = |end: &str| text.find(end).map_or(text.len(), |at| at + end.len());
        let length = if ["//", "#", "===", "IDL: "].iter().any(|start| text.starts_with(start)) {
            past("\n")
        } else if text.starts_with("/*") {
            past("*/")
        } else if first == '"' || first == '\'' {
            literal_length(text, first)
        } else {
            let word = text.find(|c| !is_in_word(c)).unwrap_or(text.len());
            let length = word.max(first.len_utf8());
            tokens.push(&text[..length]);
            length
        };
        text = &text[length..];
    }
}

/// The length of the literal with which `text` begins, including its quotes.
fn literal_length(text: &str, quote: char) -> usize {
    let mut characters = text.char_indices().skip(1);
    while let Some((at, character)) = characters.next() {
        if character == quote {
            return at + 1;
        }
        if character == '\\' {
            characters.next();
        }
    }
    text.len()
}

/// The fields of all structs, by the full names of their types. `None`: the IDL is not understood.
pub fn parse_structs(idl: &str) -> Option<HashMap<String, Vec<Field>>> {
    let mut tokens = tokens(idl);
    tokens.reverse();
    let mut parser = IdlParser { tokens, ..IdlParser::default() };
    while !parser.tokens.is_empty() {
        parser.definition()?;
    }
    Some(parser.structs)
}

#[derive(Default)]
struct IdlParser<'a> {
    /// The remaining tokens, the next one last.
    tokens: Vec<&'a str>,
    /// The names of the modules that are open.
    modules: Vec<&'a str>,
    /// The type that each `typedef` stands for.
    aliases: HashMap<String, FieldType>,
    structs: HashMap<String, Vec<Field>>,
}

impl IdlParser<'_> {
    fn definition(&mut self) -> Option<()> {
        self.annotations()?;
        match self.tokens.pop()? {
            "module" => {
                self.modules.push(self.tokens.pop()?);
                self.expect("{")
            }
            "}" => self.modules.pop().map(drop),
            ";" => Some(()),
            "const" => self.skip_past(";"),
            "typedef" => {
                let alias = self.member()?;
                self.aliases.insert(alias.name, alias.ty);
                Some(())
            }
            "struct" => self.structure(),
            _ => None,
        }
    }

    fn structure(&mut self) -> Option<()> {
        let name = full_type_name(&format!("{}/{}", self.modules.join("/"), self.tokens.pop()?));
        self.expect("{")?;
        let mut fields = Vec::new();
        while !self.accept("}") {
            fields.push(self.member()?);
        }
        self.structs.insert(name, fields);
        Some(())
    }

    /// Reads `TYPE name;` or `TYPE name[3];`, with the annotations before it.
    fn member(&mut self) -> Option<Field> {
        let is_key = self.annotations()?;
        let mut ty = self.field_type()?;
        let name = self.tokens.pop()?.to_owned();
        if self.accept("[") {
            ty = contained(ty, Container::Array(self.tokens.pop()?.parse().ok()?))?;
            self.expect("]")?;
        }
        self.expect(";")?;
        Some(Field { name, ty, is_key })
    }

    fn field_type(&mut self) -> Option<FieldType> {
        if !self.accept("sequence") {
            return self.element();
        }
        self.expect("<")?;
        let element = self.element()?;
        let bound = if self.accept(",") { self.bound()? } else { self.expect(">").map(|()| None)? };
        contained(element, Container::Sequence { bound })
    }

    fn element(&mut self) -> Option<FieldType> {
        let is_unsigned = self.accept("unsigned");
        let integer = |signed, unsigned| Element::Scalar(if is_unsigned { unsigned } else { signed });
        let element = match self.tokens.pop()? {
            "short" => integer(Scalar::Int16, Scalar::Uint16),
            "long" if self.accept("long") => integer(Scalar::Int64, Scalar::Uint64),
            "long" if self.accept("double") => Element::Scalar(Scalar::LongDouble),
            "long" => integer(Scalar::Int32, Scalar::Uint32),
            "string" => Element::String { bound: self.string_bound()? },
            "wstring" => Element::WString { bound: self.string_bound()? },
            name if self.aliases.contains_key(name) => return self.aliases.get(name).cloned(),
            name => match Scalar::ALL.into_iter().find(|scalar| scalar.idl_name() == name) {
                Some(scalar) => Element::Scalar(scalar),
                None if name.contains("::") => Element::Message(full_type_name(name)),
                None => Element::Message(full_type_name(&format!("{}/{name}", self.modules.join("/")))),
            },
        };
        Some(FieldType { element, container: Container::Single })
    }

    fn string_bound(&mut self) -> Option<Option<usize>> {
        if self.accept("<") { self.bound() } else { Some(None) }
    }

    /// Reads a bound and the `>` after it. Decoding needs no bounds, so a non-numeric one gives `Some(None)`.
    fn bound(&mut self) -> Option<Option<usize>> {
        let bound = self.tokens.last()?.parse().ok();
        self.skip_past(">").map(|()| bound)
    }

    /// Reads annotations, and returns whether one of them is `@key`.
    fn annotations(&mut self) -> Option<bool> {
        let mut is_key = false;
        while self.accept("@") {
            let mut is_set = self.tokens.pop()? == "key";
            if self.accept("(") {
                let mut arguments = self.tokens.iter().rev().take_while(|token| **token != ")");
                is_set = is_set && !arguments.any(|token| token.eq_ignore_ascii_case("false"));
                self.skip_past(")")?;
            }
            is_key |= is_set;
        }
        Some(is_key)
    }

    fn expect(&mut self, token: &str) -> Option<()> {
        self.accept(token).then_some(())
    }

    /// Consumes the next token if it is `token`.
    fn accept(&mut self, token: &str) -> bool {
        let is_next = self.tokens.last() == Some(&token);
        if is_next {
            self.tokens.pop();
        }
        is_next
    }

    fn skip_past(&mut self, token: &str) -> Option<()> {
        while self.tokens.pop()? != token {}
        Some(())
    }
}

/// Puts a type into a container. `None` if it is in one already: ROS has no arrays of arrays.
fn contained(ty: FieldType, container: Container) -> Option<FieldType> {
    (ty.container == Container::Single).then_some(FieldType { container, ..ty })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_has_its_keys_although_a_comment_is_in_latin_1() {
        let prefix = shoal_test_support::TempDir::on_disk();
        std::fs::create_dir_all(prefix.join("share/a/msg")).expect("a folder");
        let idl = b"module a { module msg { struct B { @key long id; /* \xb0C */ double heat; }; }; };";
        std::fs::write(prefix.join("share/a/msg/B.idl"), idl).expect("a file");
        assert!(installed_keys(&[prefix.to_path_buf()], "a/msg/B").is_some());
    }

    #[test]
    fn typedefs_sequences_and_annotations_are_understood() {
        let idl = r#"====
IDL: a/msg/B
// generated
#include "a/msg/C.idl"
module a { module msg {
  typedef double double__9[9];
  module B_Constants { const string S = "a;}"; };
  @verbatim (language="comment", text="one \" (two)" "\n")
  struct B { /* a
    comment */ @default (value=1.5) double__9 k; sequence<string<3>, 2> names; unsigned long long n; a::msg::C c[2]; };
  struct C { @key long id; };
}; };"#;
        let msg = "float64[9] k\nstring<=3[<=2] names\nuint64 n\nC[2] c\nMSG: a/C\nint32 id";
        let model = parse_definition("a/msg/B", idl).expect("a type");
        assert_eq!(Some(model.hash()), crate::msg::parse_definition("a/msg/B", msg).map(|model| model.hash()));
        assert!(model.fields("a/msg/C")[0].is_key);
        for wrong in ["", "module a { struct B { long", "enum E { A };"] {
            assert_eq!(parse_definition("a/msg/B", wrong), None, "{wrong}");
        }
    }
}
