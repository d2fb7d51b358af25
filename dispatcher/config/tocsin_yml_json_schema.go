package config

import (
	"encoding"
	"reflect"

	"github.com/google/jsonschema-go/jsonschema"
	prommodel "github.com/prometheus/common/model"
)

// durationPattern matches the syntax of a Prometheus duration.
const durationPattern = `^(0|([0-9]+y)?([0-9]+w)?([0-9]+d)?([0-9]+h)?([0-9]+m)?([0-9]+s)?([0-9]+ms)?)$`

// ExtensionsSchema returns a JSON schema for tocsin.yml. The schema covers keys and types, and takes
// them from the same source as [Check]. It accepts every valid file, but does not check limits or
// references. It checks required keys only in the access block.
func ExtensionsSchema() *jsonschema.Schema {
	s := jsonSchemaOf(extensionsType)
	s.Schema = "http://json-schema.org/draft-07/schema#" // the draft that most editors support
	s.Title = ExtensionsFile
	s.Description = "Tocsin's own settings. See `tocsin help tocsin-yml`."
	s.Properties["messages"] = &jsonschema.Schema{Enum: []any{messagesTocsin, messagesAlertmanager, nil}}
	constrainAccess(s.Properties["access"].Properties)
	return s
}

// constrainAccess adds the roles and the required keys to the properties of the access block.
func constrainAccess(access map[string]*jsonschema.Schema) {
	oneOf := func(roles []string) *jsonschema.Schema {
		s := new(jsonschema.Schema)
		for _, role := range roles {
			s.Enum = append(s.Enum, role)
		}
		return s
	}
	token, grant := access["tokens"].Items, access["grants"].Items
	access["anonymous"] = oneOf(anonymousRoles)
	token.Properties["role"] = oneOf(tokenRoles)
	token.Required = []string{"name", "role", "secret_file"}
	grant.Properties["role"], grant.Required = oneOf(grantRoles), []string{"role"}
	access["proxy"].Required = []string{"from", "user_header"}
	access["oidc"].Required = []string{"issuer", "client_id", "client_secret_file"}
}

// jsonSchemaOf describes the YAML form of t, which must not be recursive. The library's own
// inference does not apply, because it reads json tags.
func jsonSchemaOf(t reflect.Type) *jsonschema.Schema {
	if substitute, ok := decodeAs[t]; ok {
		t = substitute
	}
	t = deref(t)
	s := new(jsonschema.Schema)
	switch keys := schemaOf(t); {
	case t.Kind() == reflect.Interface:
		return s
	case keys != nil:
		s.Types, s.Properties = []string{"object"}, make(map[string]*jsonschema.Schema)
		for key, value := range keys.keys {
			s.Properties[key] = jsonSchemaOf(value)
		}
		s.AdditionalProperties = &jsonschema.Schema{Not: new(jsonschema.Schema)} // false
		if keys.otherKeys != nil {
			s.AdditionalProperties = jsonSchemaOf(keys.otherKeys)
		}
	case t == reflect.TypeFor[prommodel.Duration]():
		s.Types, s.Pattern = []string{"string"}, durationPattern
	case t == matchersType:
		s.Types, s.Items = []string{"array"}, &jsonschema.Schema{Type: "string"}
	case t.Kind() == reflect.Map:
		s.Types, s.AdditionalProperties = []string{"object"}, jsonSchemaOf(t.Elem())
	case t.Kind() == reflect.Slice:
		s.Types, s.Items = []string{"array"}, jsonSchemaOf(t.Elem())
	default:
		s.Types = jsonScalarTypes(t)
	}
	s.Types = append(s.Types, "null") // a key without a value counts as absent
	return s
}

func jsonScalarTypes(t reflect.Type) []string {
	parsesText := hasUnmarshaler(t) || reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	switch zero := reflect.Zero(t); {
	case parsesText:
	case t.Kind() == reflect.Bool:
		return []string{"boolean"}
	case zero.CanInt(), zero.CanUint():
		return []string{"integer"}
	}
	// YAML decodes any scalar into a string, so a label value such as 1 needs no quotes.
	return []string{"string", "number", "boolean"}
}
