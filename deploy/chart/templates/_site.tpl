{{- /* `site` of the settings, without default values. */ -}}
{{- define "mcdns.site" -}}
{{- $site := dict }}
{{- /* Not every valid name of a member is one of a site. */ -}}
{{- with (include "mcdns.discovery" . | fromYaml).hostMember.name }}
{{- if and (le (len .) 52) (not (contains "." .)) }}{{ $_ := set $site "name" . }}{{ end }}
{{- end }}
{{- range $key, $value := .Values.site }}{{ if $value }}{{ $_ := set $site $key $value }}{{ end }}{{ end }}
{{- range $key, $value := (.Values.settings | default (dict)).site }}{{ if not (kindIs "invalid" $value) }}{{ $_ := set $site $key $value }}{{ end }}{{ end }}
{{- if eq (toString $site.role) "server" }}{{ $_ := unset $site "role" }}{{ end }}
{{- if eq (toString $site.copies) "newest" }}{{ $_ := unset $site "copies" }}{{ end }}
{{- if and $site .Values.hostOnly.enabled }}
{{- fail "a host-only server belongs to the site of its host; set site in the release of the host" }}
{{- end }}
{{- if or $site.join $site.role }}
{{- if not $site.name }}{{ fail "a site that joins, or an agent, needs a name; set site.name" }}{{ end }}
{{- if eq (dig "enabled" true (.Values.report | default (dict)) | toString) "false" }}
{{- fail "linked sites exchange their reports; set report.enabled to true" }}
{{- end }}
{{- end }}
{{- toYaml $site }}
{{- end }}

{{- /* True unless the pods are agents, which open no port. */ -}}
{{- define "mcdns.serves" -}}
{{- if ne (toString (include "mcdns.site" . | fromYaml).role) "agent" }}true{{- end }}
{{- end }}
