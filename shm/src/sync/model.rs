//! Models: tests that show what a protocol promises, and that each of its memory orders is needed for it.
//!
//! [`model!`](crate::model) makes a test of one claim. It has *scenes*, small functions in which threads run the
//! protocol and assert the claim, and *twins*: scenes that run a weakened protocol, for example without one of its
//! fences.
//!
//! Under loom the test explores every order of events in each scene, and the claim must hold in all of them. Each twin
//! must break it in at least one. The test then prints a line `MODEL edges | name | claim | executions | twins`, from
//! which `cargo xtask loom` makes its table. With std's atomics the test runs the scenes many times, on real threads.
//!
//! # Adding a memory-order edge
//! 1. At both ends, write a comment that starts with `ORDERING` and the edge's tag in parentheses. Say what the load,
//!    store or fence is for, and which function it pairs with.
//! 2. Make the ordering an item of a trait `Strength`, with the correct value as its default, so that a model can
//!    weaken the ordering. `registry/src/layout/header.rs` is an example.
//! 3. Write a model beside the code: the edge, the claim, scenes that run the real functions, and a twin for each
//!    ordering.
//! 4. Add a row to `docs/internals/ordering.md`, and run `cargo xtask loom`. Each twin has to fail.
//!
//! Keep a model to two or three threads and bounded waits. Use a `Witness` for the memory that the edge protects.

use super::atomics::{EXHAUSTIVE, explore, refute};

/// A scene with a weakened protocol.
pub struct Twin {
    /// Which ordering or step the weakened protocol lacks.
    pub lacks: &'static str,
    /// Part of the panic message with which the scene must fail.
    pub breaks: &'static str,
    /// The function that runs the weakened protocol.
    pub scene: fn(),
}

/// A claim, with the scenes and twins that check it. [`model!`](crate::model) creates a `Model`.
pub struct Model {
    /// The test's name.
    pub name: &'static str,
    /// Tags of the edges in docs/internals/ordering.md.
    pub edges: &'static [&'static str],
    /// The claim in one sentence.
    pub claim: &'static str,
    /// Scenes with the real protocol. The claim must hold in every interleaving of each.
    pub scenes: &'static [fn()],
    /// Scenes with a weakened protocol. The claim must fail in some interleaving of each.
    pub twins: &'static [Twin],
}

impl Model {
    /// Explores the scenes and refutes the twins.
    ///
    /// # Panics
    /// A scene fails, a twin does not fail, or a twin fails for another reason than the claim.
    pub fn check(&self) {
        let executions: u64 = self.scenes.iter().map(|scene| explore(*scene)).sum();
        if !EXHAUSTIVE {
            // Skip the twins: on real threads a twin may pass by luck, which would prove nothing.
            return;
        }
        for twin in self.twins.iter() {
            twin.refute();
        }
        let (name, claim, twins) = (self.name, self.claim, self.twins.len());
        println!("MODEL {} | {name} | {claim} | {executions} | {twins} of {twins}", self.edges.join(", "));
    }
}

impl Twin {
    fn refute(&self) {
        let Twin { lacks, breaks, scene } = self;
        match refute(*scene) {
            None => panic!("the protocol without {lacks} survives every interleaving, so the model proves nothing"),
            Some(message) => {
                assert!(message.contains(breaks), "without {lacks} it fails, but not with '{breaks}': {message}")
            }
        }
    }
}

/// Makes a test of a claim about memory-order edges. An *edge* is a pair of accesses whose order matters: one makes
/// something visible, and the other reads it. The test must have at least one twin. See [`Model`](crate::sync::Model).
#[macro_export]
macro_rules! model {
    ($name:ident {
        edges: [$($edge:literal),+],
        claim: $claim:literal,
        scenes: [$($scene:expr),+ $(,)?],
        twins: [$($lacks:literal: $twin:expr => $breaks:expr),+ $(,)?],
    }) => {
        #[test]
        fn $name() {
            $crate::sync::Model {
                name: stringify!($name),
                edges: &[$($edge),+],
                claim: $claim,
                scenes: &[$($scene),+],
                twins: &[$($crate::sync::Twin { lacks: $lacks, breaks: $breaks, scene: $twin }),+],
            }
            .check();
        }
    };
}
