version: 1
sources:
  directory: .
  discovery:
    domain: galactic
    from: [serviceExports]
