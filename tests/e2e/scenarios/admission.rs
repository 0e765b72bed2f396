//! Conditions of rejected and unserved objects.
