package strictjson

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"math"
	"reflect"
	"strconv"
	"strings"
)

// exactOptions are unmarshalOptions, with Number for each number whose target is an interface.
var exactOptions = jsonv2.JoinOptions(unmarshalOptions, jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(decodeNumber)))

func decodeNumber(decoder *jsontext.Decoder, target *any) error {
	if decoder.PeekKind() != '0' {
		return errors.ErrUnsupported // the default applies
	}

	text, err := decoder.ReadValue()
	*target = Number(string(text))
	return err
}

// UnmarshalExact is Unmarshal for a target that contains the type any. No number is rounded; see Number.
func UnmarshalExact(b []byte, v any) error { return jsonv2.Unmarshal(b, v, exactOptions) }

// Number returns a JSON number as a float64, as encoding/json does, unless that could change its
// digits. Then the result is a json.Number.
func Number(text string) any {
	value, err := strconv.ParseFloat(text, 64)
	isSafe := err == nil && math.Abs(value) < 1<<53
	if isSafe && significantDigits(text) == significantDigits(strconv.FormatFloat(value, 'e', -1, 64)) {
		return value
	}
	return json.Number(text)
}

func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}

// Equal reports whether two texts are the same JSON value, whatever the order of fields and the spacing.
func Equal(a, b json.RawMessage) bool {
	var x, y any
	return UnmarshalExact(a, &x) == nil && UnmarshalExact(b, &y) == nil && reflect.DeepEqual(x, y)
}
