package registry

// SetImports lets tests change the imports of a peering without a report.
var SetImports = setImports
