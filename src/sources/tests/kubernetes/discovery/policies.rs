//! Policies, drains and explanations of discovered names.
