# Kubeconfigs that tests/e2e/scenarios/kubeconfigs.rs gives to kubectl and to mcdns. It creates the files, and replaces
# the variables.
#
#   cluster, user   Merged into a cluster with the right server and CA, and into an empty user. Null removes a field.
#                   Without `user`, the token is valid.
#   plugin          The `status` that a stub plug-in prints at each run. The last one repeats.
#   runs            How often mcdns runs the plug-in; by default once for each `status`.
#   first           A file that precedes the kubeconfig in KUBECONFIG.
#   error           Both programs fail, and mcdns says this. Otherwise both connect.
#   tolerated       Only kubectl fails.

# Servers
- {name: a final slash, cluster: {server: 'https://${ADDRESS}/'}}
- {name: an upper-case scheme, cluster: {server: 'HTTPS://${ADDRESS}'}}
- {name: no scheme at kubectl proxy, cluster: {server: '${PLAIN}'}, user: {token: wrong}}
- {name: no scheme at a TLS port, cluster: {server: '${ADDRESS}'}, error: cannot list}
- {name: an unknown scheme, cluster: {server: 'tcp://${ADDRESS}'}, error: 'must begin with https://'}
- {name: a server name, cluster: {tls-server-name: localhost}}
- {name: a wrong server name, cluster: {tls-server-name: other.example}, error: other.example}

# Certificate authorities
- {name: wrapped CA data, cluster: {certificate-authority: null, certificate-authority-data: "${WRAPPED:ca.pem}"}}
- {name: a bundle with a malformed certificate, cluster: {certificate-authority: bundle.pem}}
- {name: another CA, cluster: {certificate-authority: v1.pem}, error: certificate}
- {name: a CA file without a certificate, cluster: {certificate-authority: token}, error: no valid certificate}
- {name: no verification, cluster: {certificate-authority: null, insecure-skip-tls-verify: true}}
- {name: no verification beside a CA, cluster: {insecure-skip-tls-verify: true}, tolerated: true}
- {name: CA data beside a file, cluster: {certificate-authority-data: "${WRAPPED:ca.pem}"}, tolerated: true}

# Files
- name: empty fields
  cluster: {certificate-authority-data: '', tls-server-name: '', proxy-url: ''}
  user: {token: '${TOKEN}', tokenFile: '', username: '', password: '', as: '', client-certificate: '', client-key-data: ''}
- {name: an empty first file, first: ''}
- {name: a first file without a current context, first: '{current-context: "", clusters: null, preferences: {}}'}
- {name: an unused context without a cluster, first: 'contexts: [{name: other, context: {namespace: shop}}]'}
- {name: a repeated key, first: '{current-context: other, current-context: test}'}
- {name: the first user of a name wins, first: 'users: [{name: test, user: {tokenFile: token}}]', user: {token: wrong}}

# Tokens
- {name: a wrong token, user: {token: wrong}, error: log in again}
- {name: a token with a line break, user: {token: "${TOKEN}\n"}, error: line break}
- {name: a token file with a line break, user: {tokenFile: token}}
- {name: an old token beside a token file, user: {token: wrong, tokenFile: token}}
- {name: a token beside a missing token file, user: {token: '${TOKEN}', tokenFile: missing}}
- {name: a missing token file, user: {tokenFile: missing}, error: missing cannot be read}
- {name: impersonation, user: {token: '${TOKEN}', as: nobody}, error: nobody}
- {name: impersonation of a group, user: {token: '${TOKEN}', as: nobody, as-groups: ['system:masters']}}
- name: a token beside an OIDC token
  user:
    token: '${TOKEN}'
    auth-provider: {name: oidc, config: {client-id: test, idp-issuer-url: 'http://${PLAIN}', id-token: wrong}}

# Client certificates
- {name: certificate files, user: {client-certificate: user.pem, client-key: user.key}}
- {name: X.509 version 1, user: {client-certificate: v1.pem, client-key: v1.key}}
- {name: one file with a key and a certificate, user: {client-certificate: both.pem, client-key: both.pem}}
- {name: wrapped certificate data, user: {client-certificate-data: "${WRAPPED:v1.pem}", client-key-data: "${WRAPPED:v1.key}"}}
- {name: another key, user: {client-certificate: v1.pem, client-key: user.key}, error: does not belong}
- {name: a certificate without a key, user: {client-certificate: user.pem}, error: has no key}
- {name: a key without a certificate, user: {token: '${TOKEN}', client-key: user.key}}

# Plug-ins
- {name: an empty token beside a plug-in, user: {token: ''}, plugin: [{token: '${TOKEN}'}]}
- {name: a token beside a plug-in, user: {token: '${TOKEN}'}, plugin: [{token: wrong}], runs: 0}
- name: a certificate beside a plug-in
  user: {client-certificate: user.pem, client-key: user.key}
  plugin: [{token: wrong}]
  runs: 0
- name: a plug-in with empty fields
  user: {exec: {apiVersion: client.authentication.k8s.io/v1beta1, interactiveMode: '', args: null, env: [{name: A, value: ''}]}}
  plugin: [{token: '${TOKEN}', clientCertificateData: '', clientKeyData: '', expirationTimestamp: null}]
- name: a plug-in with cluster information and no terminal
  user: {exec: {provideClusterInfo: true, interactiveMode: IfAvailable}}
  plugin: [{token: '${TOKEN}', expirationTimestamp: '2200-01-01T00:00:00+02:00'}]
- {name: a plug-in that demands a terminal, user: {exec: {interactiveMode: Always}}, plugin: [{token: '${TOKEN}'}], tolerated: true}
- {name: a plug-in with a wrong clock, plugin: [{token: '${TOKEN}', expirationTimestamp: '0001-01-01T00:00:00Z'}]}
- {name: a plug-in whose first token is refused, plugin: [{token: wrong}, {token: '${TOKEN}'}]}
- {name: a plug-in whose tokens are all refused, plugin: [{token: wrong}, {token: other}], error: log in again}
- name: a plug-in whose first certificate is refused
  plugin:
  - {clientCertificateData: "${TEXT:stranger.pem}", clientKeyData: "${TEXT:stranger.key}"}
  - {clientCertificateData: "${TEXT:v1.pem}", clientKeyData: "${TEXT:v1.key}"}
- name: a plug-in with a token and a certificate
  plugin: [{token: '${TOKEN}', clientCertificateData: "${TEXT:stranger.pem}", clientKeyData: "${TEXT:stranger.key}"}]
- {name: a plug-in without a credential, plugin: [{}], error: neither a token nor a certificate}
- name: a missing plug-in
  user: {exec: {command: /nonexistent/login, installHint: ask the platform team}}
  plugin: [{}]
  runs: 0
  error: ask the platform team
