// Package rule compiles the JSON Schemas that decide without a person, such as a tool's auto_approve.
//
// JSON Schema accepts whatever it doesn't describe: "maximum" accepts a string, and "properties"
// accepts an object without them. A rule is therefore limited to a subset of the language in which
// each constraint is certain to apply. The compiler of package tool does the validation, with its
// exact numbers and its budget.
package rule
