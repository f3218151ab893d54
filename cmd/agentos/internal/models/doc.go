// Package models has the commands models, policy and usage. Only nodes call a model server, so that
// policy and budgets always apply: the package knows no provider's protocol.
package models
