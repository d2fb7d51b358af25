{{/* A StatefulSet's name may have 52 characters, because its pods get a label with a hash appended. */}}
{{- define "tocsin.name" -}}
{{- ternary .Release.Name (printf "%s-tocsin" .Release.Name) (contains "tocsin" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "tocsin.selector" -}}
app.kubernetes.io/name: tocsin
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "tocsin.labels" -}}
{{ include "tocsin.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* The path under which Tocsin serves all endpoints, without a trailing slash. */}}
{{- define "tocsin.prefix" -}}
{{- with .Values.externalURL -}}
{{- if not (regexMatch "^https?://[^/]" .) -}}
{{- fail (printf "externalURL %q is not a full URL: write it like https://alerts.example.com" .) -}}
{{- end -}}
{{- (urlParse .).path | trimSuffix "/" -}}
{{- end -}}
{{- end -}}
