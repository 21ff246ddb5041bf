//! Reads a definition in OMG IDL, as bags store it (`ros2idl`).
//!
//! Only the subset that rosidl writes is understood. Constants and all annotations but `@key` are skipped.

use regex::Regex;
use shoal_message::msg::full_type_name;
use shoal_message::{Container, Element, Field, FieldType, Scalar, TypeModel};
use std::collections::HashMap;

/// Matches what is skipped (comments, separator lines, preprocessor lines, literals), or captures one token.
const TOKEN: &str = r#"(?m)//.*|/\*(?s:.)*?\*/|^(?:===|IDL:|\s*#).*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])'|([\w:]+|\S)"#;

/// The type `type_name`. `None`: the IDL is not understood, or lacks a type.
pub(crate) fn parse(type_name: &str, idl: &str) -> Option<TypeModel> {
    let mut structs = parse_structs(idl)?;
    let main = structs.remove(&full_type_name(type_name))?;
    structs.insert(type_name.to_owned(), main);
    TypeModel::collect(type_name, |name| structs.remove(name))
}

/// The fields of all structs, by the full names of their types. `None`: the IDL is not understood.
pub(crate) fn parse_structs(idl: &str) -> Option<HashMap<String, Vec<Field>>> {
    let pattern = Regex::new(TOKEN).ok()?;
    let mut tokens: Vec<&str> = pattern.captures_iter(idl).filter_map(|found| Some(found.get(1)?.as_str())).collect();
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
        if self.accept("<") {
            self.bound()
        } else {
            Some(None)
        }
    }

    /// Reads a bound and the `>` after it. Decoding needs no bounds, so one that is not a number counts as none.
    fn bound(&mut self) -> Option<Option<usize>> {
        let bound = self.tokens.last()?.parse().ok();
        self.skip_past(">").map(|()| bound)
    }

    /// Reads annotations, and returns whether one of them is `@key`.
    fn annotations(&mut self) -> Option<bool> {
        let mut is_key = false;
        while self.accept("@") {
            is_key |= self.tokens.pop()? == "key";
            if self.accept("(") {
                self.skip_past(")")?;
            }
        }
        Some(is_key)
    }

    fn expect(&mut self, token: &str) -> Option<()> {
        self.accept(token).then_some(())
    }

    /// Consumes the next token if it is `token`.
    fn accept(&mut self, token: &str) -> bool {
        let is_next = self.tokens.last() == Some(&token);
        self.tokens.truncate(self.tokens.len() - usize::from(is_next));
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
    use crate::topic::types;
    use shoal_message::msg::parse_definition;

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
        let model = parse("a/msg/B", idl).expect("a type");
        assert_eq!(Some(model.hash()), parse_definition("a/msg/B", msg).map(|model| model.hash()));
        assert!(model.fields("a/msg/C")[0].is_key);
        for wrong in ["", "module a { struct B { long", "enum E { A };"] {
            assert_eq!(parse("a/msg/B", wrong), None, "{wrong}");
        }
    }

    /// In a shell with ROS: the files that rosbag2 copies into a bag.
    #[test]
    fn installed_idl_files_give_the_hashes_of_their_types() {
        for prefix in types::prefixes() {
            for (name, needed) in [("Arrays", &["BasicTypes", "Constants", "Defaults"][..]), ("Strings", &[])] {
                let read =
                    |name: &&str| std::fs::read_to_string(prefix.join(format!("share/test_msgs/msg/{name}.idl")));
                let Ok(idl) = [name].iter().chain(needed).map(read).collect::<Result<String, _>>() else { continue };
                let name = format!("test_msgs/msg/{name}");
                assert_eq!(parse(&name, &idl).map(|model| model.hash()), types::installed(&name));
            }
        }
    }
}
