package main

import "os"

func Example_dev() {
	os.Args = []string{"orders", "dev", "input.jsonl"}
	main()
	// Output:
	// known-orders  "o1"  {"Number":"o1","Item":"tea","Name":"Anna","City":"Delft"}
}
