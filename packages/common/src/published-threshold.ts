/** This entry of a model's metadata has the threshold that its makers recommend, whose error rates are unknown. */
export const PUBLISHED_THRESHOLD_KEY = 'circlet.publishedThreshold';
