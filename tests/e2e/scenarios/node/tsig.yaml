# Chart values for zone transfers with the key in the Secret `keys`.
extraVolumes: [{name: keys, secret: {secretName: keys}}]
extraVolumeMounts: [{name: keys, mountPath: /etc/mcdns/keys, readOnly: true}]
settings:
  serve:
    keys: [{name: transfer, algorithm: hmac-sha256, secretFile: /etc/mcdns/keys/transfer}]
    transfer: {keys: [transfer]}
