// Package cache keeps a decoded copy of everything below certain key prefixes of the store in memory, for data that is
// needed on every request.
//
// A Cache watches its prefixes. It reads them at the start and whenever the whole state was replaced, and is kept
// current in one of two ways. Small data that rarely changes is read again after each change. For large data, an Apply
// function applies the changes. Changes that arrive during a read are buffered, and applied to the result according to
// their index. A lookup takes one atomic load and never waits for the store.
package cache
