// Package schema brings JSON Schemas into the forms that model services take, and keeps the order of their properties, because models
// write the properties of an answer in that order. What a service doesn't check is told to the model in a description.
//
// It is pure.
package schema
