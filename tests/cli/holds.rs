//! The deletion guard, as an operator sees and releases it.
