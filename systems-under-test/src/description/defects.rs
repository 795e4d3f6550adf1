//! The macro with which a built-in system declares its planted defects.

/// Declares a system's planted defects: the enum `Bug` for its code and the table `LIST` for the command line.
macro_rules! defects {
    ($($variant:ident, $name:literal in $mode:literal, $difficulty:literal: $wrong:literal ($source:literal);)*) => {
        /// A planted defect.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Bug { $($variant),* }

        /// All planted defects with their descriptions.
        pub(crate) const LIST: &[$crate::system::Defect<Bug>] = &[$($crate::system::Defect {
            info: $crate::system::DefectInfo {
                name: $name,
                wrong: $wrong,
                source: $source,
                mode: $mode,
                difficulty: $difficulty,
            },
            bug: Bug::$variant,
        }),*];
    };
}

pub(crate) use defects;
