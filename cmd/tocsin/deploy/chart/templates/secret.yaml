{{- if .Values.existingSecret -}}
{{- if or .Values.extensions .Values.files (and .Values.config (not (include "tocsin.hasDefaultConfig" .))) -}}
{{- fail "existingSecret replaces config, extensions and files: move them into that Secret, and upgrade with --reset-then-reuse-values --set config=,extensions=,files=null" -}}
{{- end -}}
{{- else -}}
{{- $config := required "config is empty: use --set-file config=alertmanager.yml, or set existingSecret" .Values.config -}}
{{- include "tocsin.checkText" (list "config" $config) -}}
{{- include "tocsin.checkText" (list "extensions" (.Values.extensions | default "")) -}}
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
{{- end }}
