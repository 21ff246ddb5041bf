//! A type with all types that it uses, and its hash. Constants and default values are left out, as in REP 2011.

use std::collections::btree_map::{BTreeMap, Entry};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use shoal_registry::TypeHash;

use crate::field::{Container, Element, Field, Scalar};

/// The name of the one-byte field that ROS adds to a type without fields.
pub const PLACEHOLDER: &str = "structure_needs_at_least_one_member";

/// A message or service type, and all types that it uses.
///
/// Build it from the inside out with [`new`](Self::new) and [`service`](Self::service), or from a table of types with
/// [`collect`](Self::collect).
///
/// ```
/// use shoal_message::{Container, Element, Field, Scalar, TypeModel};
///
/// let number = |name, scalar| Field::new(name, Element::Scalar(scalar), Container::Single);
/// let fields = vec![number("sec", Scalar::Int32), number("nanosec", Scalar::Uint32)];
/// let time = TypeModel::new("builtin_interfaces/msg/Time", fields, []);
///
/// let field = Field::new("clock", Element::Message(time.name().to_owned()), Container::Single);
/// let clock = TypeModel::new("rosgraph_msgs/msg/Clock", vec![field], [time]);
/// assert!(clock.hash().to_string().starts_with("RIHS01_692f7a66"));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypeModel {
    name: String,
    types: BTreeMap<String, Vec<Field>>,
}

impl TypeModel {
    /// The type `name`, such as `std_msgs/msg/Header`, with its fields in the order of their declaration. `nested` has
    /// the model of each message type that the fields name, and no others; repetitions do not matter.
    ///
    /// A type without fields gets the field [`PLACEHOLDER`], as in ROS.
    pub fn new(name: impl Into<String>, fields: Vec<Field>, nested: impl IntoIterator<Item = TypeModel>) -> Self {
        let name = name.into();
        let mut types: BTreeMap<_, _> = nested.into_iter().flat_map(|model| model.types).collect();
        types.insert(name.clone(), with_placeholder(fields));
        Self { name, types }
    }

    /// The type `name`, where `fields_of` gives the fields of that type and of each type that it uses. `None` if
    /// `fields_of` returns `None` for one of them.
    pub fn collect(name: &str, mut fields_of: impl FnMut(&str) -> Option<Vec<Field>>) -> Option<Self> {
        let mut needed = vec![name.to_owned()];
        let mut types = BTreeMap::new();
        while let Some(next) = needed.pop() {
            if let Entry::Vacant(entry) = types.entry(next) {
                let fields = with_placeholder(fields_of(entry.key())?);
                needed.extend(fields.iter().filter_map(|field| field.ty.nested()).map(str::to_owned));
                entry.insert(fields);
            }
        }
        Some(Self { name: name.to_owned(), types })
    }

    /// The service type `name`, such as `std_srvs/srv/Trigger`, whose messages have the names `…/Trigger_Request` and
    /// `…/Trigger_Response`. The two services of an action are built in the same way.
    ///
    /// The hash of a service covers its event type. That type follows from the request and the response, and is added
    /// here, so the hash is also right for distributions that have no service events.
    pub fn service(name: &str, request: TypeModel, response: TypeModel) -> Self {
        let at_most_one = Container::Sequence { bound: Some(1) };
        let info = service_event_info();
        let event_fields = vec![
            info.field("info", Container::Single),
            request.field("request", at_most_one),
            response.field("response", at_most_one),
        ];
        let mut fields = vec![
            request.field("request_message", Container::Single),
            response.field("response_message", Container::Single),
        ];
        let event = Self::new(format!("{name}_Event"), event_fields, [info, request, response]);
        fields.push(event.field("event_message", Container::Single));
        Self::new(name, fields, [event])
    }

    /// For example `std_msgs/msg/Header`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The fields of the main type or of one of the types that it uses. Empty for any other name.
    pub fn fields(&self, type_name: &str) -> &[Field] {
        self.types.get(type_name).map_or(&[], Vec::as_slice)
    }

    /// The main type and all types that it uses, with their fields, sorted by name.
    pub fn types(&self) -> impl Iterator<Item = (&str, &[Field])> {
        self.types.iter().map(|(name, fields)| (name.as_str(), fields.as_slice()))
    }

    /// The type hash of REP 2011: the SHA-256 of the type description in JSON.
    pub fn hash(&self) -> TypeHash {
        let own = type_json(&self.name, self.fields(&self.name));
        let others = self.types().filter(|(name, _)| *name != self.name);
        let others = others.map(|(name, fields)| type_json(name, fields)).collect::<Vec<_>>().join(", ");
        let whole = format!(r#"{{"type_description": {own}, "referenced_type_descriptions": [{others}]}}"#);
        TypeHash { version: 1, value: Sha256::digest(whole).into() }
    }

    /// A field whose elements have this type.
    fn field(&self, name: &str, container: Container) -> Field {
        Field::new(name, Element::Message(self.name.clone()), container)
    }
}

fn with_placeholder(mut fields: Vec<Field>) -> Vec<Field> {
    if fields.is_empty() {
        fields.push(number(PLACEHOLDER, Scalar::Uint8));
    }
    fields
}

fn number(name: &str, scalar: Scalar) -> Field {
    Field::new(name, Element::Scalar(scalar), Container::Single)
}

fn service_event_info() -> TypeModel {
    let time_fields = vec![number("sec", Scalar::Int32), number("nanosec", Scalar::Uint32)];
    let time = TypeModel::new("builtin_interfaces/msg/Time", time_fields, []);
    let fields = vec![
        number("event_type", Scalar::Uint8),
        time.field("stamp", Container::Single),
        Field::new("client_gid", Element::Scalar(Scalar::Uint8), Container::Array(16)),
        number("sequence_number", Scalar::Int64),
    ];
    TypeModel::new("service_msgs/msg/ServiceEventInfo", fields, [time])
}

fn type_json(name: &str, fields: &[Field]) -> String {
    let fields: Vec<_> = fields.iter().map(field_json).collect();
    format!(r#"{{"type_name": "{name}", "fields": [{}]}}"#, fields.join(", "))
}

fn field_json(Field { name, ty, .. }: &Field) -> String {
    let start = format!(r#"{{"name": "{name}", "type": {{"type_id": {}, "capacity": {}"#, ty.type_id(), ty.capacity());
    let nested = ty.nested().unwrap_or_default();
    format!(r#"{start}, "string_capacity": {}, "nested_type_name": "{nested}"}}}}"#, ty.string_capacity())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_has_the_hash_that_ros_gives_it() {
        let text = Field::new("message", Element::String { bound: None }, Container::Single);
        let request = TypeModel::new("std_srvs/srv/Trigger_Request", Vec::new(), []);
        let response = TypeModel::new("std_srvs/srv/Trigger_Response", vec![number("success", Scalar::Bool), text], []);
        assert_eq!(
            TypeModel::service("std_srvs/srv/Trigger", request, response).hash().to_string(),
            "RIHS01_eeff2cd6fa5ad9d27cdf4dec64818317839b62f212a91e6b5304b634b2062c5f"
        );
    }
}
