// Deprecated: Use the module in bindings/go.
module chronik

go 1.20
