//! Accounts that are refused before any privilege is dropped.

use mcdns_serve::{PrivilegeError, drop_privileges};

#[test]
fn unknown_accounts_and_root_are_refused() {
    let error = drop_privileges("no-such-user", None).expect_err("refused");
    assert!(matches!(&error, PrivilegeError::NoUser(user) if user == "no-such-user"), "{error}");
    let error = drop_privileges("65534", Some("no-such-group")).expect_err("refused");
    assert!(matches!(&error, PrivilegeError::NoGroup(group) if group == "no-such-group"), "{error}");
    assert!(matches!(drop_privileges("root", None), Err(PrivilegeError::Root(_))));
}
