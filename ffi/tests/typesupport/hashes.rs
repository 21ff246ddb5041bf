//! The hashes that the plugin computes from introspection, as it does on Humble, are those that rosidl generates.

use rmw_shoal::typesupport::{MessageType, ServiceType};
use shoal_message::{Container, Element, Field, TypeModel};

use super::message::{Language, Types};
use super::prefix;

/// The installed files of one kind, such as `srv`, as pairs of package and type.
fn installed(kind: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for package in prefix::libraries().join("../share").read_dir().expect("share").flatten() {
        let files = package.path().join(kind).read_dir().into_iter().flatten().flatten();
        let names = files.filter_map(|file| Some(file.file_name().to_str()?.strip_suffix(".json")?.to_owned()));
        found.extend(names.map(|name| (package.file_name().to_string_lossy().into_owned(), name)));
    }
    found
}

/// The model of a message type, checked against the generated hash.
fn message(types: &Types, language: Language, name: &str) -> TypeModel {
    // SAFETY: the libraries of `types` stay loaded.
    let ty = unsafe { MessageType::of(types.message(language, name)) }.unwrap_or_else(|e| panic!("{name}: {e}"));
    assert_eq!(ty.model().hash(), ty.hash, "{name} ({language:?})");
    ty.model()
}

/// The model of a service type, checked against the generated hash.
fn service(types: &Types, language: Language, name: &str) -> TypeModel {
    // SAFETY: the libraries of `types` stay loaded.
    let ty = unsafe { ServiceType::of(types.service(language, name)) }.unwrap_or_else(|e| panic!("{name}: {e}"));
    assert_eq!(ty.model().hash(), ty.hash, "{name} ({language:?})");
    ty.model()
}

/// The model of an action, from those of its messages and services.
fn action(types: &Types, language: Language, package: &str, name: &str) -> TypeModel {
    let part = |suffix| format!("{package}__action__{name}_{suffix}");
    let parts = [
        ("goal", message(types, language, &part("Goal"))),
        ("result", message(types, language, &part("Result"))),
        ("feedback", message(types, language, &part("Feedback"))),
        ("send_goal_service", service(types, language, &part("SendGoal"))),
        ("get_result_service", service(types, language, &part("GetResult"))),
        ("feedback_message", message(types, language, &part("FeedbackMessage"))),
    ];
    let field = |(name, model): &(&str, TypeModel)| {
        Field::new(*name, Element::Message(model.name().to_owned()), Container::Single)
    };
    let fields = parts.iter().map(field).collect();
    TypeModel::new(format!("{package}/action/{name}"), fields, parts.map(|(_, model)| model))
}

#[test]
fn every_installed_message_service_and_action_has_the_hash_that_rosidl_generates() {
    prefix::inside(|| {
        let types = Types::load();
        for (kind, at_least) in [("msg", 100), ("srv", 10), ("action", 2)] {
            let names = installed(kind);
            assert!(names.len() >= at_least, "only {} types in the folders {kind}", names.len());
            for ((package, name), language) in names.iter().flat_map(|name| Language::ALL.map(|one| (name, one))) {
                let model = match kind {
                    "msg" => message(&types, language, &format!("{package}__msg__{name}")),
                    "srv" => service(&types, language, &format!("{package}__srv__{name}")),
                    _ => action(&types, language, package, name),
                };
                // The generator writes the hash to this file too, which does not depend on the plugin.
                let file = prefix::libraries().join(format!("../share/{package}/{kind}/{name}.json"));
                let description = std::fs::read_to_string(file).expect("a type description");
                assert!(description.contains(&model.hash().to_string()), "{} ({language:?})", model.name());
            }
            println!("{} types in the folders {kind} agree", names.len());
        }
    });
}
