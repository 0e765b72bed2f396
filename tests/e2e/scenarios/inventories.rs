//! Members from Argo CD and Karmada, and IAM authentication.
