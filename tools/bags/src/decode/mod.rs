//! Decodes serialized messages of any type into named fields, without the type support libraries of ROS.
//!
//! Start at [`Decoder`], which turns the bytes of a message into a [`Value`].

mod cdr;
pub(crate) mod selection;
mod types;
pub(crate) mod value;

use crate::topic::installed;
use crate::topic::types::{is_hash_of, recorded, recorded_model};
use mcap::Channel;
use selection::FieldSelection;
use shoal_message::{Container, FieldPath, Segment, TypeHash, TypeModel};
use std::collections::HashMap;
use std::sync::Arc;
use types::Types;
use value::{DecodeError, Value};

/// Decodes the messages of one type.
#[derive(Clone, Debug)]
pub struct Decoder {
    types: Types,
    hash: TypeHash,
}

/// Keeps the decoders of each topic of a bag: one for each version of its type.
#[derive(Default)]
pub struct Decoders(HashMap<String, Vec<ChannelDecoder>>);

type ChannelDecoder = (Arc<Channel<'static>>, Result<Decoder, DecodeError>);

/// The type hash of a channel's publishers, if the bag has it.
pub(crate) fn recorded_hash(channel: &Channel<'_>) -> Option<TypeHash> {
    recorded(channel.metadata.get("topic_type_hash")?)
}

impl Decoders {
    /// The decoder for the messages of `channel`.
    ///
    /// # Errors
    /// The messages are not in CDR, or there is no usable definition.
    pub fn get(&mut self, channel: &Arc<Channel<'static>>) -> Result<&Decoder, &DecodeError> {
        let versions = self.0.entry(channel.topic.clone()).or_default();
        let at = versions.iter().position(|(known, _)| Arc::ptr_eq(known, channel)).unwrap_or_else(|| {
            // The next file of a bag has new channels, mostly with the same content.
            let hash = recorded_hash(channel);
            let earlier = versions.extract_if(.., |(known, _)| recorded_hash(known) == hash).next();
            let decoder = earlier.filter(|(known, _)| known == channel).map(|(_, decoder)| decoder);
            versions.push((Arc::clone(channel), decoder.unwrap_or_else(|| Decoder::for_channel(channel))));
            versions.len() - 1
        });
        versions[at].1.as_ref()
    }
}

impl Decoder {
    fn new(model: TypeModel) -> Decoder {
        Decoder { hash: model.hash(), types: Types::new(model) }
    }

    /// Whether both decoders have the same definition, and so make equal values of equal bytes.
    pub(crate) fn has_definition_of(&self, other: &Decoder) -> bool {
        self.hash == other.hash
    }

    /// A decoder for a type from the packages in `AMENT_PREFIX_PATH`. `hash` is the publisher's type hash; its version
    /// is 0 if the hash is not known.
    ///
    /// # Errors
    /// The type is not installed, or no installed version has that hash.
    pub fn installed(type_name: &str, hash: &TypeHash) -> Result<Decoder, DecodeError> {
        let not_installed = || DecodeError::NotInstalled(type_name.to_owned());
        let prefixes = installed::prefixes();
        let model = installed::model(&prefixes, type_name).ok_or_else(not_installed)?;
        if hash.is_known() && *hash != model.hash() {
            if let Some(model) = installed::model_with_hash(&prefixes, type_name, hash) {
                return Ok(Decoder::new(model));
            }
            let (used, installed) = (hash.to_string(), model.hash().to_string());
            return Err(DecodeError::OtherDefinition { type_name: type_name.to_owned(), used, installed });
        }
        Ok(Decoder::new(model))
    }

    /// A decoder for a channel of a bag. It uses the bag's definition of the type, or else the installed definition.
    fn for_channel(channel: &Channel<'_>) -> Result<Decoder, DecodeError> {
        let (Some(schema), "cdr") = (&channel.schema, channel.message_encoding.as_str()) else {
            return Err(DecodeError::NotRos(channel.message_encoding.clone()));
        };
        // An empty text is either a type without fields, or a recorder's way to store no definition.
        let is_defined = !schema.data.is_empty() || schema.name.ends_with("/Empty");
        let hash = recorded_hash(channel);
        let installed = || Decoder::installed(&schema.name, &hash.unwrap_or_default());
        if !is_defined {
            return installed();
        }
        let Some(model) = recorded_model(&schema.name, &schema.encoding, &schema.data) else {
            return installed();
        };
        // Other recorders store the definition that is installed for them, even if the publisher has another version.
        if hash.is_some_and(|hash| !is_hash_of(&hash, &model, &schema.data)) {
            if let Ok(decoder) = installed() {
                return Ok(decoder);
            }
            log::warn!(
                "{}: the fields may be wrong, because the bag's definition of {} does not have the publisher's type \
                 hash; source the publisher's workspace",
                channel.topic,
                schema.name
            );
        }
        Ok(Decoder::new(model))
    }

    /// Decodes a message that begins with its encapsulation header. Arrays of numbers are not copied.
    ///
    /// # Errors
    /// The bytes are not a message of this type.
    pub fn decode<'a>(&'a self, message: &'a [u8]) -> Result<Value<'a>, DecodeError> {
        self.decode_selection(message, FieldSelection::ALL)
    }

    /// Like [`decode`](Self::decode), but faster for a caller that needs only a part of a long array of messages.
    ///
    /// # Errors
    /// The bytes are not a message of this type.
    pub fn decode_selection<'a>(
        &'a self,
        message: &'a [u8],
        selection: FieldSelection<'_>,
    ) -> Result<Value<'a>, DecodeError> {
        cdr::decode(&self.types, message, selection)
    }

    /// Checks that `path` names a field of the type. The values of indices are not checked, because lengths vary.
    ///
    /// # Errors
    /// A field does not exist, and the error lists those that do. Or an index is missing, or its field is no array.
    pub fn check(&self, path: &FieldPath) -> Result<(), DecodeError> {
        let mut owner = self.types.model.name();
        let type_name = owner;
        let wrong = |hint| Err(DecodeError::NoField { type_name: type_name.to_owned(), path: path.to_string(), hint });
        let mut segments = path.segments().peekable();
        while let Some(Segment { name, index }) = segments.next() {
            let fields = self.types.model.fields(owner);
            let Some(field) = fields.iter().find(|field| field.name == name) else {
                let known = fields.iter().map(|field| field.name.as_str()).collect::<Vec<_>>().join(", ");
                return wrong(if known.is_empty() {
                    format!("the field before '{name}' is not a message")
                } else {
                    format!("{owner} has {known}")
                });
            };
            let is_array = field.ty.container != Container::Single;
            if index.is_some() && !is_array {
                return wrong(format!("{name} is not an array"));
            }
            if index.is_none() && is_array && segments.peek().is_some() {
                return wrong(format!("{name} is an array, so name an element, as in {name}[0]"));
            }
            owner = field.ty.nested().unwrap_or_default();
        }
        Ok(())
    }
}
