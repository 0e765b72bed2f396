//! Annotations and routes, beside external-dns and Traefik.
