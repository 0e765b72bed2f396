version: 1
sources:
  directory: .
  discovery: {domain: galactic}
  karmada: {}
