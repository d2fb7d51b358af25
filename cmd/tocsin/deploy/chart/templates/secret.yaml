{{- range $key := list "config" "extensions" }}
{{- $text := get $.Values $key | default "" }}
{{- if regexMatch `^[\w./~-]*\w$` $text }}
{{- fail (printf "%s must be the text of a file, not its name: use --set-file %s=%s" $key $key $text) }}
{{- end }}
{{- end -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "tocsin.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
data:
  alertmanager.yml: {{ .Values.config | b64enc | quote }}
  {{- /* Always present: an empty tocsin.yml removes its settings, but a missing one keeps them. */}}
  tocsin.yml: {{ .Values.extensions | default "" | b64enc | quote }}
  {{- range $name, $text := .Values.files }}
  {{- if has $name (list "alertmanager.yml" "tocsin.yml") }}
  {{- fail (printf "files may not contain %s: set config for alertmanager.yml, and extensions for tocsin.yml" $name) }}
  {{- end }}
  {{ $name | quote }}: {{ $text | b64enc | quote }}
  {{- end }}
