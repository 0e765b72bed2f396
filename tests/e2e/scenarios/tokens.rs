//! Renewal and revocation of member tokens.
