{{- define "lockstep.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-lockstep") (contains "lockstep" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,44}$" $name) -}}
{{- fail (print $name " must begin with a letter, and have no dot and at most 45 characters; choose another release name") -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* A StatefulSet's selector cannot change, so this one must stay as it is. */}}
{{- define "lockstep.selector" -}}
app.kubernetes.io/name: {{ include "lockstep.name" . }}
{{- end }}

{{- define "lockstep.clients" -}}
{{ concat .Values.tls.clients (ternary (list "prometheus") list .Values.serviceMonitor.enabled) | uniq | join "," }}
{{- end }}

{{/* The labels of an object. Takes the root, and further maps. The first map with a key wins. */}}
{{- define "lockstep.labels" -}}
{{- $root := first . -}}
{{- $labels := dict -}}
{{- range concat (rest .) (list (include "lockstep.selector" $root | fromYaml) $root.Values.commonLabels) -}}
{{- $labels = merge $labels (. | default dict) -}}
{{- end -}}
labels: {{ toJson $labels }}
{{- end }}

{{/*
Takes defaults and a user's map, in which "" removes a default. The defaults of newer
values are in the templates, because `--reuse-values` ignores a newer values.yaml.
*/}}
{{- define "lockstep.override" -}}
{{- $result := first . -}}
{{- range $key, $value := last . -}}
{{- $_ := set $result $key $value -}}
{{- if has (toJson $value) (list "null" `""`) }}{{ $_ := unset $result $key }}{{ end -}}
{{- end -}}
{{ toJson $result }}
{{- end }}

{{/* What the pods of the members and of the jobs have in common. */}}
{{- define "lockstep.pod" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $fixesIds := true -}}
{{- /* OpenShift assigns ids and refuses others. Members that were allowed 1000 need it for their data. */ -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "lockstep.name" .) -}}
{{- $user := dig "spec" "template" "spec" "securityContext" "runAsUser" 0 $running | int -}}
{{- $fixesIds = and (eq $user 1000) (dig "status" "replicas" 0 $running) -}}
{{- end -}}
{{- if $fixesIds -}}
{{- $context = merge $context (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) -}}
{{- end -}}
enableServiceLinks: false
securityContext: {{ include "lockstep.override" (list $context .Values.podSecurityContext) }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "runtimeClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "lockstep.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion | toJson | trimAll "\"" }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{ include "lockstep.override" (list $context .Values.containerSecurityContext) }}
{{- end }}

{{- define "lockstep.env" -}}
- { name: STATEFUL_SET, value: {{ include "lockstep.name" . }} }
- name: NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
{{- end }}
