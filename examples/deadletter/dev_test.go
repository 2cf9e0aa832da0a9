package main

import "os"

func Example_dev() {
	os.Args = []string{"deadletter", "dev", "input.jsonl"}
	main()
	// Output:
	// payments-in-euros  "p1"  92
	// payments-rejected  "p2"  {"Currency":"CHF","Amount":20}
}
