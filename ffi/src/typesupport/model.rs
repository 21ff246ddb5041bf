//! Builds the [`TypeModel`] of a type from its introspection. The model provides the key fields, the type hash on
//! Humble, and an explanation when two nodes define a type differently.

use shoal_message::{Container, Element, Field, KeyFields, Scalar, TypeModel};

use super::introspection::{Member, Members, is_fixed, list, name_of, nested, type_name};
use super::types::{MessageType, ServiceType};
use crate::distribution::is_key;
use crate::sys;

impl MessageType {
    /// The fields of this type and of all types that it uses.
    pub fn model(&self) -> TypeModel {
        of_members(self.introspection.members())
    }

    /// `None`: the type has no key, or this distribution ignores keys.
    pub fn key_fields(&self) -> Option<KeyFields> {
        let has_key = list(self.introspection.members()).iter().any(is_key);
        has_key.then(|| self.model()).and_then(KeyFields::of)
    }
}

impl ServiceType {
    /// The model of the service, which has its request, its response and its event type.
    pub fn model(&self) -> TypeModel {
        of_service(&self.name, &self.request, &self.response)
    }
}

pub(super) fn of_service(name: &str, request: &MessageType, response: &MessageType) -> TypeModel {
    TypeModel::service(name, request.model(), response.model())
}

/// The model of a type whose layout was made without an error, so that its introspection is known to be complete.
pub(super) fn of_members(members: &Members) -> TypeModel {
    let mut fields = Vec::new();
    let mut used = Vec::new();
    for member in list(members) {
        // SAFETY: the member is introspection data of a loaded library.
        let element = match unsafe { nested(member) } {
            Some((inner, name)) => {
                used.push(of_members(inner));
                Element::Message(name)
            }
            None => element(member),
        };
        fields.push(Field { is_key: is_key(member), ..Field::new(name_of(member), element, container(member)) });
    }
    // SAFETY: both are string constants of the library.
    TypeModel::new(unsafe { type_name(members.message_namespace_, members.message_name_) }, fields, used)
}

/// The type of the elements of a field that is not a message.
fn element(member: &Member) -> Element {
    let bound = Some(member.string_upper_bound_).filter(|bound| *bound > 0);
    Element::Scalar(match u32::from(member.type_id_) {
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_STRING => return Element::String { bound },
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_WSTRING => return Element::WString { bound },
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_BOOLEAN => Scalar::Bool,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_OCTET => Scalar::Byte,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_CHAR => Scalar::Char,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_WCHAR => Scalar::WChar,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_INT8 => Scalar::Int8,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_UINT8 => Scalar::Uint8,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_INT16 => Scalar::Int16,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_UINT16 => Scalar::Uint16,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_INT32 => Scalar::Int32,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_UINT32 => Scalar::Uint32,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_INT64 => Scalar::Int64,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_UINT64 => Scalar::Uint64,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_FLOAT => Scalar::Float32,
        sys::rosidl_typesupport_introspection_c__ROS_TYPE_DOUBLE => Scalar::Float64,
        // Not reached in practice: `layout` has already rejected `long double` and unknown types.
        _ => Scalar::LongDouble,
    })
}

fn container(member: &Member) -> Container {
    if !member.is_array_ {
        Container::Single
    } else if is_fixed(member) {
        Container::Array(member.array_size_)
    } else {
        Container::Sequence { bound: member.is_upper_bound_.then_some(member.array_size_) }
    }
}
