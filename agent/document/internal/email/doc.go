// Package email reads messages and mailboxes. Attached messages are read too, and other attachments
// are named in a warning.
package email
