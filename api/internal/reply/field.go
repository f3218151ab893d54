package reply

import (
	"net/http"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/tenancy"
)

// Field is one field of a response. A value without a name is an object whose fields are all sent. A
// response omits the zero Field.
type Field struct {
	Name  string
	Value any
}

// Of returns the field with a name and a value.
func Of(name string, value any) Field { return Field{Name: name, Value: value} }

// Inline returns all fields of an object as fields of the response.
func Inline(object any) Field { return Field{Value: object} }

// Cursor returns a list's next_cursor field, which is null on the last page.
func Cursor(next string) Field {
	if next == "" {
		return Field{"next_cursor", nil}
	}
	return Field{"next_cursor", next}
}

// List returns the field that holds a list. nil becomes an empty list.
func List[T any](name string, items []T) Field { return Field{name, OrEmpty(items)} }

// OrEmpty returns items, or an empty slice for nil, so that a list is never encoded as null.
func OrEmpty[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}

// Warnings returns the field that holds warnings. A response omits the field if there are none.
func Warnings(texts []string) Field {
	if len(texts) == 0 {
		return Field{}
	}
	return Field{"warnings", texts}
}

// Created returns status 201 for a new object, and 200 otherwise.
func Created(isNew bool) int {
	if isNew {
		return http.StatusCreated
	}
	return http.StatusOK
}

// PageLength returns how many of the first items make a page, which ends once it has tenancy.PageBytes.
func PageLength[T any](items []T) (count int) {
	for size := 0; count < len(items) && size < tenancy.PageBytes; count++ {
		size += len(rawjson.MustMarshal(items[count]))
	}
	return count
}
