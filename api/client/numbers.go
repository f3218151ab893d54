package client

import "github.com/nexixai/agentos/internal/strictjson"

// In the metadata and the filters of these types, a number is a json.Number if a float64 could change its digits.

// UnmarshalJSON implements json.Unmarshaler. It rounds no number.
func (m *Memory) UnmarshalJSON(text []byte) error {
	type plain Memory
	return strictjson.UnmarshalExact(text, (*plain)(m))
}

// UnmarshalJSON implements json.Unmarshaler. It rounds no number.
func (q *MemoryQuery) UnmarshalJSON(text []byte) error {
	type plain MemoryQuery
	return strictjson.UnmarshalExact(text, (*plain)(q))
}

// UnmarshalJSON implements json.Unmarshaler. It rounds no number.
func (r *MemoryResult) UnmarshalJSON(text []byte) error {
	type plain MemoryResult
	return strictjson.UnmarshalExact(text, (*plain)(r))
}

// UnmarshalJSON implements json.Unmarshaler. It rounds no number.
func (c *RunContext) UnmarshalJSON(text []byte) error {
	type plain RunContext
	return strictjson.UnmarshalExact(text, (*plain)(c))
}
