apiVersion: v2
name: crds
description: The CRDs of mcdns, in a subchart so that the value crds.enabled can leave them out
version: 0.0.0
