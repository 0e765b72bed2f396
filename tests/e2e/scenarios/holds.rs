//! The deletion guard on several replicas.
