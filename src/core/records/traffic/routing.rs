//! Policies in the form that publishers need.
