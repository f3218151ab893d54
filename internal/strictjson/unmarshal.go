package strictjson

import (
	"cmp"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// unmarshalOptions give values the meaning that they have for encoding/json, which reads the same types
// from the store: null leaves a default in place, and half a surrogate pair becomes U+FFFD.
var unmarshalOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))

// Unmarshal is json.Unmarshal for the UnmarshalJSON method of a type that Decode may reach. It makes no
// checks of its own. Its errors have the position of the value, so that Decode can name the field.
func Unmarshal(b []byte, v any) error { return jsonv2.Unmarshal(b, v, unmarshalOptions) }

// explain converts an error of Unmarshal for a target of this shape into an error for the sender.
func explain(err error, target *shape) error {
	if own, ok := errors.AsType[*fault.Error](err); ok {
		return own
	}

	wrong, ok := errors.AsType[*jsonv2.SemanticError](err)
	if !ok || wrong.GoType == nil {
		return fault.Invalid(whole, "The body could not be decoded; check it against the documented format.").Because(err)
	}

	field := cmp.Or(written(target.steps(wrong.JSONPointer)), whole)
	decodesItself := reflect.PointerTo(wrong.GoType).Implements(unmarshaler)
	isNumber := wrong.JSONKind == '0'
	switch {
	case wrong.GoType == reflect.TypeFor[time.Time]():
		return fault.Invalid(field, "Expected a time such as 2006-01-02T15:04:05Z.")
	case decodesItself && wrong.GoType.Kind() == reflect.Int64:
		return fault.Invalid(field, "The value is invalid: %v.", wrong.Err)
	case wrong.Err == nil:
		return fault.Invalid(field, "Expected %s, got %s.", wanted(wrong.GoType), kindOf(byte(wrong.JSONKind)))
	case isNumber && !decodesItself && len(wrong.JSONValue) > 0:
		return fault.Invalid(field, "Expected %s, got %.32s.", wanted(wrong.GoType), []byte(wrong.JSONValue))
	}
	return fault.Invalid(field, "The value could not be decoded; check it against the documented format.").Because(err)
}

// wanted describes the values that can be decoded into t.
func wanted(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return "a " + strconv.Itoa(t.Bits()) + "-bit integer"
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return "a " + strconv.Itoa(t.Bits()) + "-bit integer, 0 or more"
	case reflect.Float32, reflect.Float64:
		return "a number within range"
	case reflect.Slice, reflect.Array:
		return "an array"
	case reflect.Map, reflect.Struct:
		return "an object"
	}
	return "a different type"
}
