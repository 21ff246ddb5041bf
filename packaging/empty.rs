//! The source of the workspace's root package. Cargo requires one, and Cargo.toml explains why the package exists.
