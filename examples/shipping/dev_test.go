package main

import "os"

func Example_dev() {
	os.Args = []string{"shipping", "dev", "input.jsonl"}
	main()
	// Output:
	// labels  "o1"  {"Item":"tea","Name":"Anna","City":"Delft"}
	// labels  "o1"  {"Item":"tea","Name":"Anna","City":"Gent"}
	// labels  "o1"  null
}
