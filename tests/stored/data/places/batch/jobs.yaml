output: edited
video: field.mp4
sound: swell.wav
heard_as: fire
name: burning
