//! Declares an enum together with the names of its variants and their list, so that neither can miss a variant.

/// Declares an enum, its method `as_str`, and a constant with all variants in their order.
#[macro_export]
macro_rules! named_enum {
    (
        $(#[$attribute:meta])* pub enum $name:ident { $($(#[doc = $doc:literal])+ $variant:ident = $text:literal,)+ }
        $(#[$list_attribute:meta])* pub const $list:ident;
        $(#[doc = $method_doc:literal])+ pub const fn as_str;
    ) => {
        $(#[$attribute])*
        pub enum $name { $($(#[doc = $doc])+ $variant,)+ }

        impl $name {
            $(#[$list_attribute])*
            pub const $list: &'static [Self] = &[$(Self::$variant),+];

            $(#[doc = $method_doc])+
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text),+ }
            }
        }
    };
}
