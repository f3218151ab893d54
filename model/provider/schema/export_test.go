package schema

var Adapt = Vendor.adapt
