apiVersion: v1
kind: Node
metadata: {name: rack-1}
status:
  addresses: [{type: ExternalIP, address: 198.51.100.1}]
---
apiVersion: v1
kind: Node
metadata: {name: rack-2}
status:
  addresses: [{type: ExternalIP, address: 198.51.100.2}]
