version: 1
sources:
  directory: .
  discovery:
    from: [openshiftRoutes]
