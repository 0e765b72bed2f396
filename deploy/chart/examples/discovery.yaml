# Names without record objects, from labelled Services and Ingresses and from Gateway API routes. The host is a member
# too. After a change of the sources, run `mcdns join` again for each other member. See docs/reference/sources/README.md.
domain:
  name: galactic
  zone: example.com
hostMember:
  name: host
settings:
  sources:
    discovery:
      from: [labels, gatewayRoutes]
