// Package openai is the adapter for every model server that speaks OpenAI's wire format. Services differ in what they take, want back,
// refuse, count and report; each is a row of the table in dialect.go, and the table of errors is in failure.go.
//
// A conversation is sent as the service wants it, also if other vendors' models took part (history.go). What a service sends beside the
// usual members of a message is kept whole and returned to it (state.go). If it refuses a parameter by name, the call is repeated without
// it or under its other name, and the form that succeeded is remembered for the same tenant and parameter values (form.go). Models that need
// the Responses API are called through package responses (responses.go).
package openai
