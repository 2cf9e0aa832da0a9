package main

import "os"

func Example_dev() {
	os.Args = []string{"branches", "dev", "input.jsonl"}
	main()
	// Output:
	// other-orders  "o1"  {"Country":"DE","Cents":2500}
	// orders-abroad  "o2"  {"Country":"NL","Cents":900}
	// large-orders  "o3"  {"Country":"DE","Cents":1200000}
}
