//! Which computers a node may communicate with. All nodes of a domain see each other, as they would on one computer
//! with DDS. Only a bridge leads further, so a node and a bridge do not see each other if the bridge reaches further
//! than the node allows.

/// How far discovery reaches. Each value includes the ones before it.
#[derive(Copy, Clone, Eq, PartialEq, Ord, PartialOrd, Hash, Debug)]
pub enum Reach {
    /// Discovery is off.
    Off = 0,
    /// This computer.
    Localhost = 1,
    /// The computers that the user has named: static peers, a discovery server, or the addresses of a Zenoh bridge.
    NamedPeers = 2,
    /// Any computer that answers on the network.
    Network = 3,
}

/// What a context is, and how far it reaches. All its nodes and endpoints have the same scope.
#[derive(Copy, Clone, Eq, PartialEq, Hash, Debug)]
pub enum Scope {
    /// A process with nodes, whose messages may go this far.
    Node(Reach),
    /// A bridge, whose proxies stand for nodes that may be this far away.
    Bridge(Reach),
}

impl Default for Scope {
    fn default() -> Scope {
        Scope::Node(Reach::Network)
    }
}

impl Scope {
    /// Whether contexts with these scopes see each other's nodes and endpoints.
    #[inline]
    pub fn sees(self, other: Scope) -> bool {
        match (self, other) {
            (Scope::Node(allowed), Scope::Bridge(reach)) | (Scope::Bridge(reach), Scope::Node(allowed)) => {
                reach <= allowed
            }
            (Scope::Node(_), Scope::Node(_)) | (Scope::Bridge(_), Scope::Bridge(_)) => true,
        }
    }

    /// Packs the scope into three bits.
    pub(crate) fn bits(self) -> u64 {
        match self {
            Scope::Node(reach) => reach as u64,
            Scope::Bridge(reach) => 4 | reach as u64,
        }
    }

    /// Unpacks the lowest three bits.
    #[inline]
    pub(crate) fn of_bits(bits: u64) -> Scope {
        let reach = [Reach::Off, Reach::Localhost, Reach::NamedPeers, Reach::Network][bits as usize & 3];
        if bits & 4 == 0 { Scope::Node(reach) } else { Scope::Bridge(reach) }
    }
}
