//! A type in OMG IDL, for the messages that have no `.msg` file: those of actions and of service events.
//!
//! The text has the form that rosbag2 calls `ros2idl`: each type follows a line of 80 `=` and a line `IDL: NAME`.

use shoal_message::{Container, Element, Field, TypeModel};
use std::collections::BTreeSet;
use std::fmt::Write;

/// Whether a definition is in `ros2idl` form.
pub(super) fn is_idl(text: &str) -> bool {
    text.trim_start_matches('=').starts_with("\nIDL: ")
}

/// The IDL of a type. Each type comes after the types that it uses. `None`: a name is not a full type name.
pub(crate) fn text(model: &TypeModel) -> Option<String> {
    let mut out = String::new();
    write(model, model.name(), &mut BTreeSet::new(), &mut out).map(|()| out)
}

fn write<'a>(model: &'a TypeModel, name: &'a str, written: &mut BTreeSet<&'a str>, out: &mut String) -> Option<()> {
    if !written.insert(name) {
        return Some(());
    }
    for nested in model.fields(name).iter().filter_map(|field| field.ty.nested()) {
        write(model, nested, written, out)?;
    }
    let [package, kind, short] = name.split('/').collect::<Vec<_>>()[..] else { return None };
    let _ = writeln!(out, "{}\nIDL: {name}\nmodule {package} {{\n  module {kind} {{", "=".repeat(80));
    let _ = writeln!(out, "    struct {short} {{");
    for field in model.fields(name) {
        let _ = writeln!(out, "      {}{};", if field.is_key { "@key " } else { "" }, member(field));
    }
    out.push_str("    };\n  };\n};\n");
    Some(())
}

fn member(Field { name, ty, .. }: &Field) -> String {
    let element = match &ty.element {
        Element::Scalar(scalar) => scalar.idl_name().to_owned(),
        Element::String { bound: None } => "string".to_owned(),
        Element::WString { bound: None } => "wstring".to_owned(),
        Element::String { bound: Some(bound) } => format!("string<{bound}>"),
        Element::WString { bound: Some(bound) } => format!("wstring<{bound}>"),
        Element::Message(nested) => nested.replace('/', "::"),
    };
    match ty.container {
        Container::Single => format!("{element} {name}"),
        Container::Array(length) => format!("{element} {name}[{length}]"),
        // Without the space, `>>` would be an operator.
        Container::Sequence { bound: None } => format!("sequence<{element} > {name}"),
        Container::Sequence { bound: Some(bound) } => format!("sequence<{element}, {bound}> {name}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_message::msg::parse_definition;

    #[test]
    fn an_event_has_each_type_that_it_needs_before_its_own() {
        let event = "a/srv/B_Request[<=1] request\nMSG: a/srv/B_Request\nstring<=3[] names\nbyte[16] id\nfloat64 x";
        let text = text(&parse_definition("a/srv/B_Event", event).expect("a type")).expect("IDL");
        let line = "=".repeat(80);
        let expected = format!(
            "{line} IDL: a/srv/B_Request module a {{ module srv {{ struct B_Request {{ sequence<string<3> > names; \
             octet id[16]; double x; }}; }}; }}; {line} IDL: a/srv/B_Event module a {{ module srv {{ struct B_Event \
             {{ sequence<a::srv::B_Request, 1> request; }}; }}; }};"
        );
        assert_eq!(text.split_whitespace().collect::<Vec<_>>().join(" "), expected);
        assert!(is_idl(&text) && !is_idl(event));
    }
}
