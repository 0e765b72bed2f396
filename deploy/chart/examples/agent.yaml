# A cluster that accepts no connections, and reports its labelled Services to the servers. Give it their Domain and
# sources, and then run `mcdns link SERVER... --agent CONTEXT`. See docs/reference/sites/linking.md.
domain:
  name: galactic
  zone: example.com
hostMember:
  name: factory
site:
  role: agent
