// Package openapi converts operations of an OpenAPI 2.0, 3.0 or 3.1 document to those of a tool of
// kind rest. It works on bytes, and opens neither files nor connections by itself.
//
// kin-openapi interprets the styles of parameters and the URLs of servers. References and schemas are
// handled here instead of by its loader, which resolves a whole document at once, so that one broken
// reference would spoil all operations. Its schemas also round large integers and reorder properties.
package openapi
