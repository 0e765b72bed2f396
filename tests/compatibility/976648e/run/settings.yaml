version: 1
stateDir: state
admin: {listen: 127.0.0.1:0}
serve:
  listen: [127.0.0.1:0]
  zones: [{apex: example.org, file: example.org.zone}]
  dnstap: {socket: dnstap.sock}
sources: {directory: federation}
webhook: {listen: 127.0.0.1:0, zones: [example.net]}
publish:
  manager: compatibility
  to: [{name: trial, zones: [example.com], memory: {}}]
