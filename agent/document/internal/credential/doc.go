// Package credential recognises files and texts with credentials, which must not become passages.
package credential
