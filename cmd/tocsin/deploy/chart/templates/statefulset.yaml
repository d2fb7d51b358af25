{{- $name := include "tocsin.name" . -}}
{{- $replicas := int .Values.replicas -}}
{{- $hasOwnTmp := false -}}
{{- range .Values.extraVolumeMounts }}{{ $hasOwnTmp = or $hasOwnTmp (eq (clean .mountPath) "/tmp") }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "tocsin.labels" . | nindent 4 }}
spec:
  replicas: {{ $replicas }}
  serviceName: {{ $name }}-peers
  # The first pod cannot form a quorum alone.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "tocsin.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "tocsin.labels" . | nindent 8 }}
        {{- range $label, $value := .Values.podLabels }}
        {{- if hasKey (include "tocsin.labels" $ | fromYaml) $label }}
        {{- fail (printf "podLabels may not contain %s, which the chart sets: choose another label" $label) }}
        {{- end }}
        {{ quote $label }}: {{ quote $value }}
        {{- end }}
      annotations:
        # A new configuration restarts the pods, and a start counts as a reload.
        checksum/config: {{ list .Values.config .Values.extensions .Values.files | toJson | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: {{ .Values.automountServiceAccountToken | default false }}
      {{- with include "tocsin.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- range $key := list "priorityClassName" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- if not .Values.affinity }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {{- include "tocsin.selector" $ | nindent 20 }}
            {{- end }}
      {{- end }}
      containers:
        - name: tocsin
          {{- with .Values.image }}
          image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
          imagePullPolicy: {{ .pullPolicy }}
          {{- end }}
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - --config.file=/etc/alertmanager/config/alertmanager.yml
            - --storage.path=/alertmanager
            {{- if eq $replicas 1 }}
            # Without a cluster port, a node that used to have peers continues alone.
            - --cluster.listen-address=
            {{- else }}
            - --cluster.listen-address=[$(POD_IP)]:9094
            {{- range until $replicas }}
            - --cluster.peer={{ $name }}-{{ . }}.{{ $name }}-peers:9094
            {{- end }}
            {{- end }}
            {{- if .Values.joinTokenSecret }}
            - --cluster.join-token-file=/etc/alertmanager/join/token
            {{- end }}
            {{- with .Values.externalURL }}
            - {{ printf "--web.external-url=%s" . | quote }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            # Commands run with kubectl exec have the admin role, whatever the access policy is.
            - name: TOCSIN_ADDRESS
              value: unix:///alertmanager/admin.sock
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: web, containerPort: 9093}
            - {name: cluster-tcp, containerPort: 9094, protocol: TCP}
            - {name: cluster-udp, containerPort: 9094, protocol: UDP}
          # A node serves HTTP only after it has loaded its state, which may take up to ten minutes.
          startupProbe:
            httpGet: {path: "{{ include "tocsin.prefix" . }}/-/healthy", port: web}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: "{{ include "tocsin.prefix" . }}/-/ready", port: web}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 5
          livenessProbe:
            httpGet: {path: "{{ include "tocsin.prefix" . }}/-/healthy", port: web}
            timeoutSeconds: 3
            failureThreshold: 10
          volumeMounts:
            - {name: data, mountPath: /alertmanager}
            - {name: config, mountPath: /etc/alertmanager/config, readOnly: true}
            {{- if .Values.joinTokenSecret }}
            - {name: join-token, mountPath: /etc/alertmanager/join, readOnly: true}
            {{- end }}
            {{- if not $hasOwnTmp }}
            # If the data volume is full or read-only, the node runs on a copy here. /dev/shm is too small.
            - {name: temporary-copy, mountPath: /tmp}
            {{- end }}
            {{- range $i, $secret := .Values.secrets }}
            - {name: secret-{{ $i }}, mountPath: "/etc/alertmanager/secrets/{{ $secret }}", readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.extraContainers }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - name: config
          secret: {secretName: {{ include "tocsin.configSecret" . }}}
        {{- with .Values.joinTokenSecret }}
        - name: join-token
          secret: {secretName: {{ quote .name }}, items: [{key: {{ quote .key }}, path: token}]}
        {{- end }}
        - name: temporary-copy
          emptyDir: {}
        {{- range $i, $secret := .Values.secrets }}
        - name: secret-{{ $i }}
          secret: {secretName: {{ quote $secret }}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
  {{- else }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
