package config

import (
	"maps"
	"reflect"
	"strings"
	"sync"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/notify/email"
)

// Alertmanager's types, from which the known keys are derived.
var (
	configType   = reflect.TypeFor[amconfig.Config]()
	receiverType = reflect.TypeFor[amconfig.Receiver]()
	routeType    = reflect.TypeFor[amconfig.Route]()
	mailType     = reflect.TypeFor[email.EmailConfig]()
	matchersType = reflect.TypeFor[amcommon.Matchers]()
	regexpType   = reflect.TypeFor[amcommon.Regexp]()
	inhibitType  = reflect.TypeFor[amcommon.InhibitRule]()
)

// unmarshaler is the interface of types with custom YAML decoding.
type unmarshaler interface {
	UnmarshalYAML(unmarshal func(any) error) error
}

var unmarshalerType = reflect.TypeFor[unmarshaler]()

// hasUnmarshaler reports whether t has custom YAML decoding.
func hasUnmarshaler(t reflect.Type) bool {
	return t.Implements(unmarshalerType) || reflect.PointerTo(t).Implements(unmarshalerType)
}

// deref returns t without any pointer indirections.
func deref(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// schema describes the YAML form of a struct type. keys maps each known key to the type of its
// value. otherKeys is the value type for all other keys, or nil if other keys are not allowed.
type schema struct {
	keys      map[string]reflect.Type
	otherKeys reflect.Type
}

// schemas maps each struct type to its *schema.
var schemas sync.Map

// schemaOf returns the schema of t, or nil if t has no YAML keys. The result must not be modified.
func schemaOf(t reflect.Type) *schema {
	if t.Kind() != reflect.Struct {
		return nil
	}
	s, ok := schemas.Load(t)
	if !ok {
		s = newSchema(t)
		schemas.Store(t, s)
	}
	return s.(*schema)
}

func newSchema(t reflect.Type) *schema {
	s := &schema{keys: make(map[string]reflect.Type)}
	for i := range t.NumField() {
		f := t.Field(i)
		tag, tagged := f.Tag.Lookup("yaml")
		name, options, _ := strings.Cut(tag, ",")
		switch {
		case !f.IsExported() || !tagged || name == "-":
		case strings.Contains(options, "inline"):
			s.inline(deref(f.Type))
		case name == "":
			s.keys[strings.ToLower(f.Name)] = f.Type
		default:
			s.keys[name] = f.Type
		}
	}
	if len(s.keys) == 0 && s.otherKeys == nil {
		return nil
	}
	return s
}

// inline adds the keys of an inlined type.
func (s *schema) inline(t reflect.Type) {
	if t.Kind() == reflect.Map {
		s.otherKeys = t.Elem()
		return
	}
	if inner := schemaOf(t); inner != nil {
		maps.Copy(s.keys, inner.keys)
		if inner.otherKeys != nil {
			s.otherKeys = inner.otherKeys
		}
	}
}

// typeOf returns the type of the value for key, or nil if the key is unknown.
func (s *schema) typeOf(key string) reflect.Type {
	if t, ok := s.keys[key]; ok {
		return t
	}
	return s.otherKeys
}

// isSecret reports whether Alertmanager masks values of type t. Such types are all named Secret,
// SecretURL or SecretTemplateURL.
func isSecret(t reflect.Type) bool { return strings.HasPrefix(deref(t).Name(), "Secret") }

// isSecretURL reports whether t is a secret URL, such as that of a webhook.
func isSecretURL(t reflect.Type) bool { return isSecret(t) && deref(t).Name() != "Secret" }

// isTransport reports whether t configures the connection rather than the message: HTTP, TLS or AWS
// signatures.
func isTransport(t reflect.Type) bool {
	path := deref(t).PkgPath()
	return strings.HasSuffix(path, "prometheus/common/config") || strings.HasSuffix(path, "prometheus/sigv4")
}

// integrationKey returns the integration type for a receiver key such as webhook_configs.
func integrationKey(key string) (name string, ok bool) { return strings.CutSuffix(key, "_configs") }

// describeType describes the values of t for an error message.
func describeType(t reflect.Type) string {
	t = deref(t)
	switch {
	case t.Name() == "Duration" && t.PkgPath() != "":
		return "a duration such as 30s, 5m or 4h"
	case isSecretURL(t) || t.Name() == "URL":
		return "a URL such as https://example.com/path"
	case t.Name() == "HostPort":
		return "an address such as mail.example.com:587"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return "a whole number"
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.String:
		return "a string"
	case reflect.Slice, reflect.Array:
		return "a list"
	case reflect.Struct, reflect.Map:
		return "a mapping"
	default:
		return "a value of another type"
	}
}

// isURL reports whether t is a URL type, secret or not.
func isURL(t reflect.Type) bool { return t != nil && (isSecretURL(t) || deref(t).Name() == "URL") }
