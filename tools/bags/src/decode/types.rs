//! A type model whose nested types are numbered, so that decoding a long array of messages looks up no names.

use shoal_message::{Field, TypeModel};
use std::collections::HashMap;

/// A field of a type.
#[derive(Clone, Debug)]
pub(super) struct Member {
    pub(super) field: Field,
    /// The index of the field's type, if that is a message.
    pub(super) nested: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Types {
    pub(super) model: TypeModel,
    members: Vec<Vec<Member>>,
}

impl Types {
    /// The index of the model's own type.
    pub(super) const ROOT: usize = 0;

    pub(super) fn new(model: TypeModel) -> Types {
        let mut names = vec![model.name()];
        let mut indices = HashMap::from([(model.name(), Types::ROOT)]);
        let mut members = Vec::new();
        while let Some(&name) = names.get(members.len()) {
            let mut index_of = |nested| {
                *indices.entry(nested).or_insert_with(|| {
                    names.push(nested);
                    names.len() - 1
                })
            };
            let fields = model.fields(name).iter();
            let own = fields.map(|it| Member { field: it.clone(), nested: it.ty.nested().map_or(0, &mut index_of) });
            members.push(own.collect());
        }
        Types { model, members }
    }

    pub(super) fn members(&self, index: usize) -> &[Member] {
        &self.members[index]
    }
}
