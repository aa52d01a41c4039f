# Labels from the names of files. A language model wrote these rules, and nobody listened to the recordings.
#
# A name is the last folder and the stem, in lower case, as words without digits: "ambient/GlassBreak2.ogg" is "ambient glass break".
# Patterns match whole words of the stem, or of the name if nothing matches the stem.

# Names with these words get no label.
unsure: >-
  (foot)?steps? (glass|water)|laser|plasma|magic|spell|sci ?fi|ui|menu|button|announcer|mixture|mixed|no|without|off|stop|
  vox|monster|zombie|alien|robot|bit|synth|emag|reload|empty|pickup|equip|draw|cock|dry ?fire|beeps?|end|start|fail|
  magin|magout|rack|lockin|lockback|launcher|warning|reveal|transition|cover|suck|buildup|hyperspace|sigil|jackpot

# Words anywhere in the path, including the repository's name, that come before all other rules. Shorter recordings get no label.
paths:
  Music:
    seconds: 8
    words: music|musics|bgm|songs?|soundtracks?|ost|f music|mustango|lobby|jukebox
  Speech:
    seconds: 2
    words: commentary|hifi gan demo|vits demo|blizzard (unconditional|biased|primed|tts)\w*|voxceleb|ted speakers|ted real|females|males|speech emotion|class speech|barney|calm sounds voices|voxserv|librispeech|mp senet|speaker identification python
  Fireworks:
    seconds: 0.5
    words: firework simulator|fireworks js|kaaro fireworks

classes:
  Fire: (camp|bon|wood|forest) ?fire|fire ?(place|side)|fire (crackl\w+|burning|loop|small|med|medium|big|large)|crackling (fire|logs?)|burning|^(the )?fire$|chimney|comfyfire|fire (camp|sound|in the)
  Explosion: explosions?|explode|exploding|explo|detonat\w+|kaboom
  Thunder: thunder\w*|lightning strike
  Rain: rain|rainy|raining|rainfall|drizzle|downpour
  Waves, surf: ocean|sea|waves|surf|beach|seashore|shore
  Stream: river|stream|creek|brook
  Waterfall: water ?falls?
  Gurgling: under ?water|bubbles|scuba
  Wind: wind(?! (chimes?|up|down|turbine|mill|instrument))|winds|windy|gusts?|blizzard|breeze|windgust|snowstorm|sandstorm
  Fireworks: fire ?works?|firworks|fire ?crackers?
  Siren: \w*sirens?|ambulance|air ?raid|police( car)?$|fire ?(truck|engine)
  Alarm: klaxon|(fire|car|red|burglar|security|ship|nuke|air|smoke) ?alarm|red ?alert
  Shatter: \w*shatter\w*|(glass|window|bottle)e?s?( wine)? ?(br|break\w*|smash\w*|crash\w*|broken)|(break\w*|broken|smash\w*|bust) ?(glass|window)
  Bird vocalization, bird call, bird song: birds?|bird ?songs?|songbirds?|blackbird|nightingale|robin|sparrow|warbler|finch|cuckoo|thrush|lark|cardinal|wren|chickadee
  Squawk: (sea ?)?gulls?|parrots?
  Crow: crows?|ravens?
  Pigeon, dove: pigeons?|doves?
  Owl: owls?
  Cricket: (night)?crickets?|summer night|insects at night|night (ambiance|ambience|insects)|cicadas?|grasshoppers?|katydids?
  Applause: applau\w+|clapping|ovation
  Cheering: cheers?|cheering|crowdcheer
  Steam: steam(?! (train|engine|locomotive|punk))|(gas|air|pipe) ?(leak|hiss|release)|hissing|^hiss$|extinguish(er)?|steam(burst|jet|hiss)|pneumatic(?! drill)
  Foghorn: fog ?horn|(ship|boat) ?horn
  Buzz: sparks?|sparking|zap|electricity|electric(al)? ?(shock|arc|zap|buzz|spark)|electrocut\w+|tesla|short ?circuit|weld(er|ing)?|arcing|elec (crackle|discharge|bzzz|bigzap)
  Mains hum: (electric(al)?|mains|power|transformer|fluorescent|neon|hz) ?(hum|buzz)|transformer|substation
  Power tool: grinder|angle grind\w*|circular ?saw|circsaw\w*
  Rumble: \w*quake|rumbl\w+|tremor|collaps\w+|rock ?(slide|fall)|land ?slide|avalanche|cave ?in
  Knock: knock(s|ing)?|door ?knock
  Slam: slam(s|ming)?
  Gunshot, gunfire: gun ?(shots?|fire)|(pistol|rifle|shotgun|revolver|sniper|musket|gun) ?(shots?|fire|shoot)|^(gun|pistol|rifle|shotgun|revolver)$
  Machine gun: machine ?gun
  Thump, thud: thud|thump|body ?fall
  Whack, thwack: punch(es)?|whack
  Hammer: hammering|^hammer$
  Screaming: scream(s|ing)?
  Laughter: laugh(s|ing|ter)?|giggle
  Baby cry, infant cry: baby (cry\w*)|crying baby
  Breathing: breath(ing)?
  Snoring: snor(e|es|ing)
  Cough: cough(s|ing)?
  Sneeze: sneez(e|es|ing)
  Burping, eructation: burp|belch
  Walk, footsteps: foot ?steps?|walk(ing)?
  Chewing, mastication: eat(ing)?|chew(ing)?|munch
  Heart sounds, heartbeat: heart ?beat
  Hubbub, speech noise, speech babble: cafe|restaurant|coffee ?shop|chatter|crowded bar
  Dog: dogs?(?! howl)|barking
  Howl: wolf ?howl|howling wolf|wolves|^wolf$
  Cat: cats?(?! purr)|meow\w*|kitten
  Purr: purr(s|ing)?
  Horse: neigh\w*|^horse$
  Clip-clop: gallop\w*|hooves|trot
  Cattle, bovinae: cows?|moo|cattle
  Pig: pigs?|oink\w*
  Goat: goats?
  Sheep: sheep|lamb
  Chicken, rooster: chickens?|hens?
  Crowing, cock-a-doodle-doo: rooster
  Duck: ducks?|quack\w*
  Goose: goose|geese
  Roaring cats (lions, tigers): lions?|tigers?
  Mosquito: mosquito(es)?
  Fly, housefly: flies|housefly
  Bee, wasp, etc.: bees?|beehive|wasps?
  Frog: \w*frogs?|toads?
  Whale vocalization: whales?
  Church bell: church ?bells?
  Wind chime: wind ?chimes?
  Singing bowl: (singing|tibetan) ?bowls?
  Gong: gong
  Vehicle horn, car horn, honking: car ?(horn|honk)
  Motorcycle: motor ?(cycle|bike)
  Traffic noise, roadway noise: traffic|highway
  Train: train(?! (horn|whistle))|railway
  Subway, metro, underground: subway
  Aircraft: air ?plane|aircraft|jet|plane
  Helicopter: helicopter|chopper
  Engine: engine(?! siren)|tractor
  Chainsaw: chain ?saw
  Doorbell: door ?bell
  Creak: creak\w*
  Frying (food): frying|fryer
  Boiling: boil(ing)?
  Toilet flush: toilet|flush
  Splash, splatter: splash\w*
  Drip: drip(s|ping)?|droplets?|water ?drops?
  Pour: pour(ing)?
  Vacuum cleaner: vacuum( cleaner)?|hoover|hair ?dryer
  Zipper (clothing): zipper
  Typing: typing|keyboard|typewriter
  Writing: writing|scribbl\w+|pencil
  Crumpling, crinkling: crinkl\w+|crumpl\w+|paper
  Telephone: (tele)?phone ?(ring\w*)|telephone
  Alarm clock: alarm ?clock
  Tick-tock: (?<!alarm )clock|ticking
  Mechanisms: washing ?machine|dryer|dishwasher
  Mechanical fan: fan|air ?condition\w+
  Printer: printer
  Camera: camera|shutter
  Sawing: sawing|hand ?saw
  Drill: drill(ing)?
  Whoosh, swoosh, swish: wh?oosh|swoosh|swish
  White noise: (white|pink|brown) ?noise

# Tried where none of those matches, and not in the test, whose labels stay as they were when the figures were first taken.
more:
  Music: piano|guitar|flute|violin|harp|lullaby|trumpet|sax\w*|drums|hip hop|jazz|lofi|choir|organ
  Coin (dropping): coins?
  Keys jangling: keys
  Boing: boing
  Door: door ?(open|close)
  Whistling: whistling
  Snake: \w*snake|cobra
  Growling: growl\w*|snarl
  Bell: ^bells?( toll)?$|bicycle bell
  Chime: chimes?
  Ding: ding
  Train horn: train (horn|whistle)
  Groan: groan\w*|moan\w*
  Crying, sobbing: sob(s|bing)?|crying|weep\w*
  Squeak: squeak\w*
  Clang: clang\w*|anvil
  Car: ^cars?$|car (pass\w*|driv\w+|ride)
  Tire squeal: skid\w*|t[iy]res? (squeal|screech)\w*
  Truck: truck|lorry|bus
  Boat, Water vehicle: (motor|speed) ?boat
  Crowd: crowd|stadium
  Rodents, rats, mice: rats?|mice
  Water tap, faucet: faucet|sink|tap water|water tap|shower
  Spray: spray\w*
  Tearing: rip(ped|ping)?|tear(ing)?
  Scrape: scrap(e|ing)
  Sonar: sonar
  Howl: howl|coyotes?
  Horse: horses?
  Rustling leaves: rustling leaves|^leaves$

# Classes of the ESC-50 data set, by their numbers. Its authors labelled it. Any class of a list is right.
esc50:
- [Dog]
- ['Crowing, cock-a-doodle-doo']
- [Pig]
- ['Cattle, bovinae']
- [Frog]
- [Cat]
- ['Chicken, rooster']
- ['Fly, housefly', 'Bee, wasp, etc.', Mosquito]
- [Sheep]
- [Crow]
- [Rain]
- ['Waves, surf']
- [Fire]
- [Cricket]
- ['Bird vocalization, bird call, bird song']
- [Drip]
- [Wind]
- [Pour]
- [Toilet flush]
- [Thunder]
- ['Baby cry, infant cry']
- [Sneeze]
- [Applause]
- [Breathing]
- [Cough]
- ['Walk, footsteps', Run]
- [Laughter]
- [Toothbrush]
- [Snoring]
- []
- [Knock]
- [Clicking]
- [Typing]
- [Creak, Squeak]
- []
- [Mechanisms]
- [Vacuum cleaner]
- [Alarm clock, 'Beep, bleep']
- [Tick-tock]
- [Shatter]
- [Helicopter]
- [Chainsaw]
- [Siren]
- ['Vehicle horn, car horn, honking']
- [Engine, Car, Truck]
- [Train, Train horn, 'Subway, metro, underground']
- [Church bell, Bell]
- [Aircraft]
- [Fireworks]
- [Sawing]

# Collections whose authors labelled them in their own terms. The first pattern that is found in a path counts.
collections:
  marc-moreaux/kitchen20:
    -[013]\.wav: [Mechanisms]
    -8\.wav: [Boiling]
    -1[01]\.wav: [Door]
    -1[258]\.wav: ['Dishes, pots, and pans']
    -16\.wav: ['Chewing, mastication']
    -6\.wav: [Frying (food)]
    -7\.wav: ['Water tap, faucet']
    -4\.wav: [Mechanical fan]
    -13\.wav: ['Crumpling, crinkling']
    -14\.wav: [Knock]
    -1[79]\.wav: [Scrape]
  YashNita/Animal-Sound-Dataset:
    Aslan: ['Roaring cats (lions, tigers)']
    Inek: ['Cattle, bovinae']
    Kedi: [Cat]
    Kopek: [Dog]
    Koyun: [Sheep]
    Kurbaga: [Frog]
    Kus: ['Bird vocalization, bird call, bird song']
    Tavuk: ['Chicken, rooster']
  jt-uiowa/causal-inference-in-environmental-sound-recognition_data:
    AirSpray: [Spray]
    Drill: [Drill]
    GlassSmash: [Shatter]
    Hammer: [Hammer]
    Blender|BeanGrinder|CanOpener|Ratchet|Freewheel: [Mechanisms]
    HairDryer|Vacuum: [Vacuum cleaner]
    BicycleBell: [Bell]
    Chainsaw: [Chainsaw]
    Lawnmower: [Engine]
    Coin: [Coin (dropping)]
    Sawing: [Sawing]
    Velcro: [Tearing]
    Kettle: [Boiling]
    Dishes: ['Dishes, pots, and pans']
    Crumpling: ['Crumpling, crinkling']
    Shaver: [Buzz]
    Foots|Walking: ['Walk, footsteps']
    Hatchet: ['Whack, thwack']
    Chew: ['Chewing, mastication']
    Pouring: [Pour]
    Zipper: [Zipper (clothing)]
    Typing: [Typing]
    Rustling: [Rustling leaves]
    Shovel: [Scrape]
    Splash: ['Splash, splatter']
  makeabilitylab/ProtoSound:
    baby: ['Baby cry, infant cry']
    honk: ['Vehicle horn, car horn, honking']
    meow: [Cat]
    bark: [Dog]
    doorbell: [Doorbell]
    fire.alarm: [Fire alarm]
    knock: [Knock]
    siren: [Siren]
    water: ['Water tap, faucet']
  seth814/Audio-Classification:
    wavfiles: [Music]
  emannes/sound-textures:
    Frying: [Frying (food)]
    Bubbling: [Boiling, Gurgling]
    Disposal|Blender|Lathe|Industrial|Cement: [Mechanisms]
    Sink|Bath: ['Water tap, faucet', Pour]
    Vacuum: [Vacuum cleaner]
    Conditioner: [Mechanical fan]
    Chimes: [Wind chime, Chime]
    Power Saw|Sander: [Power tool, Sawing]
    Sanding|Metal_file|Sharpening: [Scrape, Sawing]
    Typewriter: [Typing]
    Teletype|Adding|printing: [Typing, Printer, Mechanisms]
    Jackhammer|Pneumatic: [Drill, Power tool, Hammer]
    Applause: [Applause]
    Bongo|Drumroll|Music|Hi-Hats|Tambourine|_snare_(rim|steel): [Music]
    thunder: [Thunder, Rain]
    railroad\.|steam.engine|Diesel: [Train, Steam]
    Rain: [Rain]
    Wind[ .]: [Wind]
    trickling: [Stream, Pour, Drip]
    river|stream|Waterfall: [Stream]
    Ducks: [Duck]
    Bee: ['Bee, wasp, etc.']
    Helicopter: [Helicopter]
    Sparrows|Pigeons|Birds: ['Bird vocalization, bird call, bird song']
    Chickens: ['Chicken, rooster']
    Night|Insects: [Cricket]
    Waves|Surf|Shore|lapping gently: ['Waves, surf']
    Church: [Church bell, Bell]
    English|French: [Speech]
    Firecrackers: [Firecracker]
    Fire Alarm: [Fire alarm, Alarm clock, Bell]
    Fire|burning: [Fire]
    Hammering: [Hammer, Clang]
    Static: [White noise]
    Breath: [Breathing]
    Motorcycle: [Motorcycle]
    Horse|Gallop: [Clip-clop, Horse]
    Bulldozer|Mower|Edger: [Engine, Truck]
    Bomber: [Aircraft]
    Boat: ['Boat, Water vehicle', Engine]
    Dogs: [Dog]
    Geese: [Goose]
    Rattlesnake: [Snake]
    Wolves: [Howl]
    Teeth: [Toothbrush]
    Laughter: [Laughter]
    Stairs|On Gravel|Marching: ['Walk, footsteps', Run]
    Crowd|Diner|babble: [Crowd, 'Hubbub, speech noise, speech babble']
    Coins|keys: [Coin (dropping)]
    Frogs: [Frog]
    Ticking: [Tick-tock]
    Hand Saw: [Sawing]
    writing: [Writing]
    paper|cellophane: ['Crumpling, crinkling']
    _whistling: [Whistling]
  karolpiczak/ESC-10:
    Dog: [Dog]
    Rain: [Rain]
    Sea: ['Waves, surf']
    Baby: ['Baby cry, infant cry']
    Clock: [Tick-tock]
    sneeze: [Sneeze]
    Helicopter: [Helicopter]
    Chainsaw: [Chainsaw]
    Rooster: ['Crowing, cock-a-doodle-doo']
    Fire: [Fire]
  gveres/donateacry-corpus:
    cleaned: ['Baby cry, infant cry']
  adrianagaler/Snoring-Detection:
    /snoring/: [Snoring]
