package main

import "os"

func Example_dev() {
	os.Args = []string{"payments", "dev", "--end", "input.jsonl"}
	main()
	// Unordered output:
	// order-status  "o1"  {"Customer":"anna","Open":0,"Paid":"card"}
	// order-status  "o2"  {"Customer":"bo","Open":70,"Paid":""}
}
