package main

import "os"

func Example_dev() {
	os.Args = []string{"registry", "dev", "input.jsonl"}
	main()
	// Output:
	// invoices  "c1"  {"order":"o1","to":"Anna, Delft","cents":1800}
}
