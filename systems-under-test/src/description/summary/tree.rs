//! The structure of any serializable value. A summary is made from it, so only this step is compiled for each packet.

use std::fmt;

use serde::ser::{self, Serialize, Serializer};

/// A value. Newtypes and `Some` are replaced by their content.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Tree {
    None,
    Flag(bool),
    Byte(u8),
    Number(i128),
    Text(String),
    Compound(Compound),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    /// Also a set, or a map as a list of pairs.
    List,
    /// A struct, or a tuple without a name.
    Struct,
    Variant,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Compound {
    pub shape: Shape,
    /// The name of the struct or variant.
    pub name: &'static str,
    /// Positional fields have an empty name.
    pub fields: Vec<(&'static str, Tree)>,
}

type Built<T = Tree> = Result<T, fmt::Error>;

impl Tree {
    pub(crate) fn new<T: Serialize + ?Sized>(value: &T) -> Tree {
        value.serialize(Builder).unwrap_or(Tree::None)
    }

    pub(crate) fn contains(&self, part: &Tree) -> bool {
        self == part || matches!(self, Tree::Compound(all) if all.fields.iter().any(|(_, field)| field.contains(part)))
    }

    /// True for a variant or type of this name, also inside the variants that wrap it.
    pub(crate) fn is_of_kind(&self, kind: &str) -> bool {
        let Tree::Compound(compound) = self else { return false };
        match &compound.fields[..] {
            _ if compound.name == kind => true,
            [(_, inner @ Tree::Compound(Compound { shape: Shape::Variant, .. }))] => inner.is_of_kind(kind),
            _ => false,
        }
    }

    /// The name of a record's variant or type.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Tree::Compound(Compound { name, .. }) if !name.is_empty() => name,
            _ => "a record",
        }
    }
}

impl Compound {
    #[inline(never)]
    fn new(shape: Shape, name: &'static str) -> Built<Compound> {
        Ok(Compound { shape, name, fields: Vec::new() })
    }

    #[inline(never)]
    fn push(&mut self, name: &'static str, value: Tree) -> Built<()> {
        self.fields.push((name, value));
        Ok(())
    }

    #[inline(never)]
    fn variant(name: &'static str, content: Option<Tree>) -> Built {
        let fields = content.into_iter().map(|content| ("", content)).collect();
        Ok(Tree::Compound(Compound { shape: Shape::Variant, name, fields }))
    }
}

struct Builder;

macro_rules! scalars {
    ($($method:ident($value:ident: $type:ty) => $tree:expr,)*) => {
        $(fn $method(self, $value: $type) -> Built { Ok($tree) })*
    };
}

impl Serializer for Builder {
    type Ok = Tree;
    type Error = fmt::Error;
    type SerializeSeq = Compound;
    type SerializeTuple = Compound;
    type SerializeTupleStruct = Compound;
    type SerializeTupleVariant = Compound;
    type SerializeMap = Compound;
    type SerializeStruct = Compound;
    type SerializeStructVariant = Compound;

    scalars! {
        serialize_bool(value: bool) => Tree::Flag(value),
        serialize_u8(value: u8) => Tree::Byte(value),
        serialize_u16(value: u16) => Tree::Number(value.into()),
        serialize_u32(value: u32) => Tree::Number(value.into()),
        serialize_u64(value: u64) => Tree::Number(value.into()),
        serialize_i8(value: i8) => Tree::Number(value.into()),
        serialize_i16(value: i16) => Tree::Number(value.into()),
        serialize_i32(value: i32) => Tree::Number(value.into()),
        serialize_i64(value: i64) => Tree::Number(value.into()),
        serialize_f32(value: f32) => Tree::Text(value.to_string()),
        serialize_f64(value: f64) => Tree::Text(value.to_string()),
        serialize_char(value: char) => Tree::Text(value.to_string()),
        serialize_str(value: &str) => Tree::Text(value.to_owned()),
        serialize_bytes(value: &[u8]) => Tree::new(value),
        serialize_unit_struct(_name: &'static str) => Tree::None,
    }

    fn serialize_none(self) -> Built {
        Ok(Tree::None)
    }

    fn serialize_unit(self) -> Built {
        Ok(Tree::None)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Built {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, value: &T) -> Built {
        value.serialize(self)
    }

    fn serialize_unit_variant(self, _: &'static str, _: u32, name: &'static str) -> Built {
        Compound::variant(name, None)
    }

    fn serialize_newtype_variant<T>(self, _: &'static str, _: u32, name: &'static str, value: &T) -> Built
    where
        T: Serialize + ?Sized,
    {
        Compound::variant(name, Some(Tree::new(value)))
    }

    fn serialize_seq(self, _: Option<usize>) -> Built<Compound> {
        Compound::new(Shape::List, "")
    }

    fn serialize_map(self, _: Option<usize>) -> Built<Compound> {
        Compound::new(Shape::List, "")
    }

    fn serialize_tuple(self, _: usize) -> Built<Compound> {
        Compound::new(Shape::Struct, "")
    }

    fn serialize_tuple_struct(self, name: &'static str, _: usize) -> Built<Compound> {
        Compound::new(Shape::Struct, name)
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Built<Compound> {
        Compound::new(Shape::Struct, name)
    }

    fn serialize_tuple_variant(self, _: &'static str, _: u32, name: &'static str, _: usize) -> Built<Compound> {
        Compound::new(Shape::Variant, name)
    }

    fn serialize_struct_variant(self, _: &'static str, _: u32, name: &'static str, _: usize) -> Built<Compound> {
        Compound::new(Shape::Variant, name)
    }
}

macro_rules! compounds {
    ($($kind:ident::$method:ident($($key:ident)?) => $name:expr,)*) => {$(
        impl ser::$kind for Compound {
            type Ok = Tree;
            type Error = fmt::Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $($key: &'static str,)? value: &T) -> Built<()> {
                self.push($name, Tree::new(value))
            }

            fn end(self) -> Built {
                Ok(Tree::Compound(self))
            }
        }
    )*};
}

compounds! {
    SerializeSeq::serialize_element() => "",
    SerializeTuple::serialize_element() => "",
    SerializeTupleStruct::serialize_field() => "",
    SerializeTupleVariant::serialize_field() => "",
    SerializeStruct::serialize_field(name) => name,
    SerializeStructVariant::serialize_field(name) => name,
}

impl ser::SerializeMap for Compound {
    type Ok = Tree;
    type Error = fmt::Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Built<()> {
        self.push("", Tree::Compound(Compound { shape: Shape::Struct, name: "", fields: vec![("", Tree::new(key))] }))
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Built<()> {
        match self.fields.last_mut() {
            Some((_, Tree::Compound(pair))) => pair.push("", Tree::new(value)),
            _ => Err(fmt::Error),
        }
    }

    fn end(self) -> Built {
        Ok(Tree::Compound(self))
    }
}
