# Needs a Nacos server on this machine; see docs/reference/sources/nacos.md. The directory supplies only the Domain.
version: 1
sources:
  directory: .
  discovery: {domain: galactic}
  nacos:
    - {servers: ["127.0.0.1:8848"], namespace: public, group: DEFAULT_GROUP, targetNamespace: shop}
