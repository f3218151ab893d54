package schema

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
)

// conforms reports in a single pass that Generic.Tool has nothing to change, as with most schemas. It
// takes every object for a schema, so it may also return false for one that conforms.
func conforms(raw json.RawMessage) bool {
	type object struct{ typed, isObject, hasProperties, isArray, hasItems bool }
	objects := make([]object, 0, 16)
	d := jsontext.NewDecoder(bytes.NewBuffer(raw), jsontext.AllowDuplicateNames(true))
	for {
		if kind, n := d.StackIndex(d.StackDepth()); kind == '{' && n%2 == 0 && d.PeekKind() == '"' {
			name, err := d.ReadValue()
			if err != nil || bytes.IndexByte(name, '\\') >= 0 {
				return false
			}
			if len(objects) == 1 && notAtTop(string(name[1:len(name)-1])) {
				return false
			}
			switch o := &objects[len(objects)-1]; string(name) {
			case `"properties"`:
				o.hasProperties = true
			case `"items"`:
				o.hasItems = true
			case `"type"`:
				o.typed = true
				if d.PeekKind() == '"' {
					value, _ := d.ReadValue() // the next read fails too
					o.isObject = o.isObject || string(value) == `"object"` || bytes.IndexByte(value, '\\') >= 0
					o.isArray = o.isArray || string(value) == `"array"` || bytes.IndexByte(value, '\\') >= 0
				}
			}
			continue
		}
		switch token, err := d.ReadToken(); {
		case err != nil:
			return false
		case token.Kind() == '{':
			objects = append(objects, object{})
		case len(objects) == 0:
			return false
		case token.Kind() == '}':
			o := objects[len(objects)-1]
			objects = objects[:len(objects)-1]

			lacksProperties := o.isObject && !o.hasProperties
			lacksItems := o.isArray && !o.hasItems
			if lacksProperties || lacksItems {
				return false
			}
			if len(objects) == 0 {
				return o.typed && int(d.InputOffset()) == len(bytes.TrimRight(raw, " \t\r\n"))
			}
		}
	}
}
