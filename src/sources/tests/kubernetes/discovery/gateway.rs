//! The source `gatewayRoutes`.
