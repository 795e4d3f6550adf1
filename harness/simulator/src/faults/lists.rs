//! Generates the two enums of faults from the one list in `faults.rs`: [`FaultKind`](super::FaultKind) with the
//! parameters of each family, and [`Kind`](super::Kind) without them.

macro_rules! families {
    ($($(#[$attribute:meta])* $family:ident)*) => {
        /// A kind of fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Kind {
            $($family,)*
        }

        /// A fault with its parameters.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(tag = "kind", rename_all = "kebab-case")]
        pub enum FaultKind {
            $($(#[$attribute])* $family($family),)*
        }

        impl Kind {
            pub const ALL: &[Kind] = &[$(Kind::$family,)*];
            const PROPERTIES: &[Properties] = &[$(Properties::new::<$family>(),)*];

            pub fn draw(self, mut draw: Draw<'_>) -> FaultKind {
                match self { $(Kind::$family => FaultKind::$family(FaultFamily::draw(&mut draw)),)* }
            }
        }

        // `FaultFamily` describes these methods.
        impl FaultKind {
            pub fn kind(&self) -> Kind {
                match self { $(FaultKind::$family(_) => Kind::$family,)* }
            }

            pub(crate) fn check(&self, nodes: &[String]) -> Result<(), ParameterError> {
                self.groups().into_iter().try_for_each(family::distinct)?;
                match self { $(FaultKind::$family(fault) => fault.check(nodes),)* }
            }

            pub fn groups(&self) -> Vec<&[String]> {
                match self { $(FaultKind::$family(fault) => fault.groups(),)* }
            }

            pub(crate) fn targets(&self, cluster: &Cluster) -> Vec<Host> {
                match self { $(FaultKind::$family(fault) => fault.targets(cluster),)* }
            }

            pub(crate) fn begin(&self, cluster: &Cluster) -> Effect {
                match self { $(FaultKind::$family(fault) => fault.begin(cluster),)* }
            }

            pub(crate) fn describe(&self, cluster: &Cluster) -> String {
                match self { $(FaultKind::$family(fault) => fault.describe(cluster),)* }
            }

            pub(crate) fn milder(&self) -> Option<FaultKind> {
                match self { $(FaultKind::$family(fault) => fault.milder(),)* }
            }

            pub(crate) fn delay_or_period(&mut self) -> Option<&mut u64> {
                match self { $(FaultKind::$family(fault) => fault.delay_or_period(),)* }
            }
        }
    };
}

pub(super) use families;
