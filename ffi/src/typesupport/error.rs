//! Why a type support cannot be used.

use shoal_message::cdr::CompileError;
use thiserror::Error;

/// A type support that cannot be used.
#[derive(Debug, Error)]
pub enum TypeSupportError {
    /// The handle is NULL.
    #[error("the type support handle is NULL")]
    NullHandle,
    /// The handle does not lead to introspection of either language.
    #[error(
        "type support '{got}' offers neither rosidl_typesupport_introspection_c nor rosidl_typesupport_introspection_cpp; \
         build and install the introspection type support of the interface package ({details})"
    )]
    NoIntrospection {
        /// Identifier of the handle that was given.
        got: String,
        /// The error texts of the attempts to find an introspection type support.
        details: String,
    },
    /// The introspection lacks something that every type has.
    #[error("type support of {message} is broken: {what}; rebuild the interface package")]
    Broken {
        /// The name of the type, as far as it is known.
        message: String,
        /// What the introspection lacks.
        what: String,
    },
    /// A field has a type whose CDR form differs between machines.
    #[error("type {message}: field '{field}' is a {kind}, which cannot be serialized; use float64")]
    Unsupported {
        /// The name of the type.
        message: String,
        /// The name of the field.
        field: String,
        /// The field's unsupported type.
        kind: &'static str,
    },
    /// No serialization plan can be compiled for the layout of the type.
    #[error(transparent)]
    Compile(#[from] CompileError),
}
