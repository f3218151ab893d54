// Package openapi converts operations of an OpenAPI 2.0, 3.0 or 3.1 document to those of a tool of
// kind rest. It works on bytes, and opens neither files nor connections by itself.
//
// kin-openapi interprets the styles of parameters and the URLs of servers. References and schemas are
// handled here instead of by its loader, which resolves a whole document at once, so that one broken
// reference would spoil all operations. Its schemas also round large integers and reorder properties.
//
// Each operation is converted twice. The basic conversion has flat arguments under their own names, and
// a complete schema. The extended conversion adds nested values, renamed arguments and the content of
// read-only objects, and may shorten the schema. These parts never make an import fail, and never widen
// an existing tool unasked: where they would, they are left out.
package openapi
