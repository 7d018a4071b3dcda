/* SPDX-License-Identifier: Apache-2.0 */
/* fingerprint_words.c: one word for each byte value, for reading a fingerprint aloud over a bad line. No two words
 * begin alike, and any two differ in more than two letters. The words and their order must never change, because the
 * two parties may run different versions. */
#include "proto/messages/contact.h"

const char *const contact_words[256] = {
	"acorn", "airport", "album", "almond", "amber", "anchor", "angel", "ankle", "april", "arrow", "artist",
	"atlas", "attic", "august", "autumn", "avocado", "badger", "ballet", "bamboo", "banana", "banjo", "barrel",
	"battery", "beaver", "bedroom", "beetle", "bishop", "blanket", "blossom", "bracelet", "bridge", "broccoli",
	"bubble", "bucket", "buffalo", "button", "cabbage", "cactus", "camel", "canyon", "captain", "carpet", "castle",
	"cello", "cherry", "chimney", "cinema", "circus", "clarinet", "cobra", "coconut", "coffee", "compass",
	"copper", "cousin", "cowboy", "cricket", "crystal", "cushion", "daisy", "dancer", "denim", "dentist", "desert",
	"diamond", "doctor", "dolphin", "domino", "donkey", "dragon", "drummer", "eagle", "earring", "eclipse",
	"elbow", "elephant", "engine", "envelope", "evening", "fabric", "falcon", "farmer", "feather", "fiddle",
	"finger", "fireman", "flamingo", "flower", "forest", "fossil", "fountain", "freckle", "friday", "frozen",
	"galaxy", "garden", "garlic", "gazelle", "giraffe", "glacier", "goblin", "gorilla", "grandma", "guitar",
	"harbor", "harvest", "helmet", "hexagon", "hippo", "horizon", "hospital", "hotel", "hunter", "iceberg",
	"igloo", "insect", "island", "ivory", "jaguar", "jasmine", "jigsaw", "journal", "kangaroo", "kayak", "ketchup",
	"kitchen", "kiwi", "knuckle", "koala", "lagoon", "lantern", "laundry", "lemon", "leopard", "library", "lizard",
	"lobster", "luggage", "magnet", "marble", "mattress", "meadow", "mermaid", "meteor", "midnight", "mirror",
	"monday", "mosquito", "muffin", "museum", "mushroom", "mustard", "napkin", "necklace", "nephew", "noodle",
	"november", "nurse", "oasis", "object", "ocean", "octopus", "office", "olive", "onion", "opera", "orange",
	"orbit", "orchid", "ostrich", "otter", "oxygen", "pajama", "palace", "pancake", "panda", "paper", "peanut",
	"pelican", "pencil", "penguin", "piano", "picnic", "pigeon", "pillow", "pirate", "pizza", "plumber", "poet",
	"potato", "pretzel", "prince", "pumpkin", "puppet", "puzzle", "pyramid", "quartz", "rabbit", "raccoon",
	"radio", "rainbow", "raven", "ribbon", "robot", "ruby", "sailor", "salad", "saturn", "scissors", "scooter",
	"seagull", "season", "shampoo", "shelter", "shoulder", "silver", "skeleton", "snowman", "soccer", "sofa",
	"spider", "spinach", "squirrel", "stadium", "statue", "sugar", "sunset", "syrup", "temple", "tennis",
	"tornado", "tourist", "tractor", "trumpet", "tulip", "tunnel", "turkey", "turtle", "twenty", "umbrella",
	"unicorn", "vanilla", "village", "vinegar", "violin", "volcano", "vulture", "waffle", "walnut", "wedding",
	"whisper", "window", "wolf", "yacht", "yogurt", "zigzag",
};
